using System.Net.Http.Headers;

namespace RaftCluster.Client;

/// <summary>
/// Validates header values. <see cref="HttpClient"/> writes a line break in a value unchanged, and a node then takes
/// the remaining headers for the body: conditions are lost, and an empty value is written. So every request header must
/// go through this class.
/// </summary>
internal static class HeaderText
{
    /// <summary>Validates a header value, and trims the white space that files and shells leave around it.</summary>
    /// <param name="text">The text.</param>
    /// <param name="what">The value's name, for the start of the error message.</param>
    /// <exception cref="ArgumentException">
    /// The text has a character that a header can't carry. The message omits the text, which may be secret.
    /// </exception>
    internal static string Of(string text, string what)
    {
        // U+FEFF is the byte-order mark with which some editors start a file.
        var trimmed = text.AsSpan().Trim().Trim('\uFEFF').Trim();
        var wrong = trimmed.IndexOfAnyExceptInRange(' ', '~');
        if (wrong < 0)
        {
            return trimmed.Length == text.Length ? text : trimmed.ToString();
        }

        throw new ArgumentException(
            $"{what} has {Named(trimmed[wrong..])} as character {wrong + 1}: an "
                + "HTTP header can contain only printable ASCII."
        );
    }

    /// <summary>
    /// Validates and trims a header value as <see cref="Of"/> does. Returns null for null or blank text.
    /// </summary>
    internal static string? OrNone(string? text, string what)
    {
        if (text is null)
        {
            return null;
        }

        if (Of(text, what) is { Length: > 0 } some)
        {
            return some;
        }

        return null;
    }

    /// <summary>Adds a header to a request, or to its body.</summary>
    /// <exception cref="ArgumentException">It can't carry the text.</exception>
    internal static void Put(this HttpHeaders headers, string name, string text) =>
        _ = headers.TryAddWithoutValidation(name, Of(text, name));

    /// <summary>Like <see cref="Put"/>, for optional headers: an invalid value is skipped.</summary>
    internal static void PutIfValid(this HttpHeaders headers, string name, string? text)
    {
        if (text is not null && !text.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            _ = headers.TryAddWithoutValidation(name, text);
        }
    }

    /// <summary>Describes the first character of a text, for an error message.</summary>
    private static string Named(ReadOnlySpan<char> rest) =>
        rest[0] switch
        {
            '\n' => "a line end",
            '\r' => "a carriage return",
            '\t' => "a tab",
            '\uFFFD' => "a byte that is not UTF-8",
            var letter when char.IsControl(letter) => $"the control character U+{(int)letter:X4}",
            _ when System.Text.Rune.DecodeFromUtf16(rest, out var letter, out _)
                    is System.Buffers.OperationStatus.Done => $"'{letter}' (U+{letter.Value:X4})",
            var half => $"half a surrogate pair (U+{(int)half:X4})",
        };

    /// <summary>Adds a received header to a response, without validation.</summary>
    internal static void PutReceived(this HttpResponseMessage response, string name, string value)
    {
        // .NET keeps headers such as Content-Type with the content, and rejects them on the response itself.
        if (!response.Headers.TryAddWithoutValidation(name, value))
        {
            _ = response.Content.Headers.TryAddWithoutValidation(name, value);
        }
    }
}
