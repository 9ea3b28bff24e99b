using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Unicode;

namespace RaftCluster.Node.Operations.Diagnosis;

/// <summary>Turns what a client has sent into valid text of a bounded length, for <see cref="RequestTop"/>.</summary>
internal static class TopText
{
    public const int MaxLength = 256;

    public static string Of(string text) =>
        text.Length <= MaxLength
            ? text
            : string.Concat(text.AsSpan(0, char.IsLowSurrogate(text[MaxLength]) ? MaxLength - 1 : MaxLength), "…");

    /// <summary>A byte that is not UTF-8 becomes <c>\xff</c>, so that binary keys stay apart.</summary>
    public static string Of(ReadOnlySpan<byte> key)
    {
        if (key.Length <= MaxLength && Utf8.IsValid(key))
        {
            return Encoding.UTF8.GetString(key);
        }

        var text = new StringBuilder();
        Span<char> valid = stackalloc char[MaxLength + 1];
        while (!key.IsEmpty && text.Length <= MaxLength)
        {
            var status = Utf8.ToUtf16(key, valid, out var read, out var written, replaceInvalidSequences: false);
            _ = text.Append(valid[..written]);
            if (status == OperationStatus.InvalidData)
            {
                _ = text.Append(CultureInfo.InvariantCulture, $"\\x{key[read++]:x2}");
            }

            key = key[read..];
        }

        return Of(text.ToString());
    }
}
