using System.Net.Http.Headers;

namespace RaftCluster.Client;

/// <summary>
/// Text that becomes a header. <see cref="HttpClient"/> writes a line end in it as it is, and a node then takes the rest of the header for
/// the body: conditions are lost, and an empty value is written. So every header of a request goes through here.
/// </summary>
internal static class HeaderText
{
    /// <summary>Text as a header can have it: without the spaces and line ends around it, which files and shells leave there.</summary>
    /// <param name="text">The text.</param>
    /// <param name="what">What it is, as a sentence begins.</param>
    /// <exception cref="ArgumentException">It has a character that a header can't carry. The text itself is not told: it may be secret.</exception>
    internal static string Of(string text, string what)
    {
        var trimmed = text.AsSpan().Trim().Trim('\uFEFF').Trim();
        var wrong = trimmed.IndexOfAnyExceptInRange(' ', '~');
        return wrong < 0
            ? trimmed.Length == text.Length ? text : trimmed.ToString()
            : throw new ArgumentException($"{what} has {Named(trimmed[wrong..])} as character {wrong + 1}: a header carries printable ASCII alone.");
    }

    /// <summary>As <see cref="Of"/>; null for no text, or none but spaces.</summary>
    internal static string? OrNone(string? text, string what) => text is null ? null : Of(text, what) is { Length: > 0 } some ? some : null;

    /// <summary>Adds a header to a request, or to its body.</summary>
    /// <exception cref="ArgumentException">It can't carry the text.</exception>
    internal static void Put(this HttpHeaders headers, string name, string text) => _ = headers.TryAddWithoutValidation(name, Of(text, name));

    /// <summary>As <see cref="Put"/>, for what the call does without: text that can't be carried is left out.</summary>
    internal static void PutIfSound(this HttpHeaders headers, string name, string? text)
    {
        if (text is not null && !text.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            _ = headers.TryAddWithoutValidation(name, text);
        }
    }

    private static string Named(ReadOnlySpan<char> rest) => rest[0] switch
    {
        '\n' => "a line end",
        '\r' => "a carriage return",
        '\t' => "a tab",
        '\uFFFD' => "a byte that is not UTF-8",
        var letter when char.IsControl(letter) => $"the control character U+{(int)letter:X4}",
        _ when System.Text.Rune.DecodeFromUtf16(rest, out var letter, out _) is System.Buffers.OperationStatus.Done => $"'{letter}' (U+{letter.Value:X4})",
        var half => $"half a surrogate pair (U+{(int)half:X4})",
    };

    /// <summary>Gives a response a header as it came.</summary>
    internal static void PutReceived(this HttpResponseMessage response, string name, string value) =>
        _ = response.Headers.TryAddWithoutValidation(name, value)
            || response.Content.Headers.TryAddWithoutValidation(name, value);
}
