using System.Text.Unicode;

namespace RaftCluster.Cli;

/// <summary>
/// Detects command-line arguments that are not UTF-8. The runtime replaces their invalid bytes with U+FFFD, which could
/// turn two different keys into one.
/// </summary>
internal static class CommandWords
{
    private const char Replacement = '\uFFFD';

    /// <summary>Returns an error if an argument is not UTF-8; otherwise null.</summary>
    /// <param name="words">The arguments as the runtime decoded them.</param>
    /// <param name="given">Reads the raw command line, in which each argument ends with a zero byte.</param>
    internal static string? Validate(IReadOnlyList<string> words, Func<byte[]> given)
    {
        if (!words.Any(word => word.Contains(Replacement, StringComparison.Ordinal)))
        {
            return null;
        }

        byte[] all;
        try
        {
            all = given();
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            // Only Linux exposes the raw arguments, and the character may be intended.
            return null;
        }

        var rawWords = new List<byte[]>();
        for (var begin = 0; begin < all.Length; )
        {
            var end = Array.IndexOf(all, (byte)0, begin) is var found and >= 0 ? found : all.Length;
            rawWords.Add(all[begin..end]);
            begin = end + 1;
        }

        // The raw command line also has the program's own name in front.
        var programWordCount = rawWords.Count - words.Count;
        for (var at = Math.Max(0, programWordCount); at < rawWords.Count; at++)
        {
            if (!Utf8.IsValid(rawWords[at]))
            {
                return $"argument {at - programWordCount + 1} of the command line is not UTF-8 "
                    + $"('{words[at - programWordCount]}'); pass a binary value with --file";
            }
        }

        return null;
    }
}
