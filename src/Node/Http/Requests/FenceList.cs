using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// Parses the header <c>Raft-Fence</c>, which lists the locks that a writer claims to hold: <c>name;N</c>, separated by
/// commas. N is the fence, a number that rises with each grant of the lock. A name is percent-encoded as in a path, so
/// that it may contain a comma too.
/// </summary>
internal static class FenceList
{
    /// <summary>The maximum length of a lock's name, in bytes of UTF-8. It is that of a key.</summary>
    private const int MaxNameLength = FieldLimits.MaximumKeyLength;

    /// <summary>Reads a list.</summary>
    /// <param name="field">The name of the header or parameter, for errors.</param>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(string field, string text, out ImmutableArray<Fence> fences)
    {
        var read = ImmutableArray.CreateBuilder<Fence>(1);
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (ReadOne(part) is not { } fence)
            {
                fences = [];
                return Problem.Malformed(
                    field,
                    $"{field} is malformed: it must be a percent-encoded lock name "
                        + "and its fencing token, such as name;17"
                );
            }

            read.Add(fence);
        }

        fences = read.DrainToImmutable();
        return null;
    }

    /// <summary>
    /// Parses one <c>name;N</c>. Returns null if the name is empty, too long or not UTF-8, or N is not positive.
    /// </summary>
    private static Fence? ReadOne(string text)
    {
        var end = text.LastIndexOf(';');
        if (
            end <= 0
            || Numbers.Read(text[(end + 1)..], min: 1, max: long.MaxValue) is not { } number
            || PercentEncoding.Decode(text.AsSpan(0, end)) is not { Length: <= MaxNameLength } name
            || !System.Text.Unicode.Utf8.IsValid(name)
        )
        {
            return null;
        }

        return new Fence(Encoding.UTF8.GetString(name), number);
    }
}
