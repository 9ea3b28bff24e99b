using System.Buffers;
using System.Text.Unicode;

namespace RaftCluster.StateMachine.Json;

/// <summary>
/// Reads the usual stored row several times as fast as a parser: a JSON object without nested values, escapes, or
/// spaces between its tokens. It accepts only what <see cref="UserJson.TryParse"/> accepts.
/// </summary>
internal static class FlatJson
{
    private static readonly SearchValues<byte> EscapeOrControl = SearchValues.Create([
        (byte)'\\',
        .. Enumerable.Range(0, ' ').Select(static control => (byte)control),
    ]);

    /// <summary>Finds the values of some properties. As in a document, the last of two with a name counts.</summary>
    /// <param name="values">Gets the position of each name's value; empty if there is none.</param>
    /// <returns>False if the JSON is invalid or of another form, so that the caller must parse it.</returns>
    public static bool TryFind(ReadOnlySpan<byte> json, ReadOnlySpan<byte[]> names, Span<Range> values)
    {
        if (json is not [(byte)'{', .., (byte)'}'] || json.ContainsAny(EscapeOrControl) || !Utf8.IsValid(json))
        {
            return false;
        }

        values.Clear();
        for (var start = 1; ; )
        {
            var colon = start + LengthOfText(json[start..]);
            var end = colon > start && json[colon] == ':' ? colon + 1 + LengthOfValue(json[(colon + 1)..]) : 0;
            if (end <= colon + 1)
            {
                return false;
            }

            for (var at = 0; at < names.Length; at++)
            {
                values[at] = json[(start + 1)..(colon - 1)].SequenceEqual(names[at]) ? (colon + 1)..end : values[at];
            }

            if (json[end] != ',')
            {
                return end == json.Length - 1;
            }

            start = end + 1;
        }
    }

    // These return 0 unless the rest begins with such a token. The rest ends with a brace, so a token never ends it.
    private static int LengthOfText(ReadOnlySpan<byte> rest) =>
        rest[0] == '"' && rest[1..].IndexOf((byte)'"') is >= 0 and var length ? length + 2 : 0;

    private static int LengthOfValue(ReadOnlySpan<byte> rest) =>
        rest[0] switch
        {
            (byte)'"' => LengthOfText(rest),
            (byte)'t' or (byte)'n' => rest.StartsWith("true"u8) || rest.StartsWith("null"u8) ? 4 : 0,
            (byte)'f' => rest.StartsWith("false"u8) ? 5 : 0,
            _ => LengthOfDecimal(rest),
        };

    /// <summary>The length of a number up to its exponent, if it has one.</summary>
    private static int LengthOfDecimal(ReadOnlySpan<byte> rest)
    {
        var first = rest[0] == '-' ? 1 : 0;
        var point = rest[first] == '0' ? first + 1 : EndOfDigits(rest, first);
        return point > 0 && rest[point] == '.' ? EndOfDigits(rest, point + 1) : point;
    }

    private static int EndOfDigits(ReadOnlySpan<byte> rest, int start) =>
        rest[start..].IndexOfAnyExceptInRange((byte)'0', (byte)'9') is > 0 and var count ? start + count : 0;
}
