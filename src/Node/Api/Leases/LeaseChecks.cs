using System.Globalization;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Api;

internal static class LeaseChecks
{
    public static readonly TimeSpan MaxTtl = TimeSpan.FromHours(24);
    public static readonly TimeSpan MinTtl = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The maximum TTL of a row. It is the same as in a table without a leader, so that any row can be imported into
    /// any table.
    /// </summary>
    public static readonly TimeSpan MaxRowTtl = TimeSpan.FromDays(365);

    /// <summary>Reads how long a lease lasts without a keep-alive.</summary>
    /// <returns>The error; null if the text is valid.</returns>
    public static Problem? ReadTtl(string text, out long milliseconds) => ReadTtl(text, MaxTtl, out milliseconds);

    /// <summary>Reads how long a row lives.</summary>
    /// <returns>The error; null if the text is valid.</returns>
    public static Problem? ReadRowTtl(string text, out long milliseconds) => ReadTtl(text, MaxRowTtl, out milliseconds);

    private static Problem? ReadTtl(string text, TimeSpan max, out long milliseconds)
    {
        milliseconds = 0;
        if (!Measures.TryReadTime(text, out var ttl))
        {
            return Problem.Malformed("ttl", $"ttl is not a duration; expected {Duration.Syntax}");
        }

        milliseconds = (long)ttl.TotalMilliseconds;
        return ttl >= MinTtl && ttl <= max
            ? null
            : Problem.Malformed("ttl", $"ttl must be from {Duration.Format(MinTtl)} to {Measures.Format(max)}");
    }

    public static Problem? CheckOwner(string owner) =>
        System.Text.Encoding.UTF8.GetByteCount(owner) is >= 1 and <= LeaseRecord.MaximumOwnerLength
            ? null
            : Problem.Malformed("owner", $"owner must have 1 to {LeaseRecord.MaximumOwnerLength} bytes");

    public static Problem Absent(long id, string why = "it ended, or never existed") =>
        new(
            ProblemCode.LeaseAbsent,
            string.Create(CultureInfo.InvariantCulture, $"there is no lease {id}: {why}"),
            "id"
        );

    /// <summary>The error for a lock that another owner holds, since a time in microseconds since 1970.</summary>
    public static Problem Held(string owner, long fence, long since, long revision, string detail) =>
        new(ProblemCode.Held, detail) { Holder = (owner, fence, since), Revision = revision };
}
