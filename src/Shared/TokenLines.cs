namespace RaftCluster.Shared;

/// <summary>The lines of a file of tokens. This source is compiled into the node, the client and raftctl.</summary>
internal static class TokenLines
{
    /// <summary>Each line that states something, with its number, and without a comment at its end.</summary>
    /// <remarks>
    /// A comment begins with <c>#</c>, at the start of a line or after a space. Lines that other formats take for
    /// comments or headings count as comments too.
    /// </remarks>
    public static IEnumerable<(int Number, string Text)> Of(string file)
    {
        var number = 0;
        // Files that were put together of others have a byte-order mark in the middle.
        foreach (var line in file.Replace("\uFEFF", "", StringComparison.Ordinal).ReplaceLineEndings("\n").Split('\n'))
        {
            number++;
            var text = line.Trim().Split([" #", "\t#"], StringSplitOptions.TrimEntries)[0];
            // A ruler such as ------ could be guessed.
            if (!IsComment(text) && text.Any(char.IsLetterOrDigit))
            {
                yield return (number, text);
            }
        }
    }

    private static bool IsComment(string line) => line switch
    {
        ['#' or ';', ..] or ['[', .., ']'] or ['/', '*', ..] or ['<', '!', '-', '-', ..] => true,

        // 32 random bytes in base64 may begin so, and have 43 characters before their padding.
        ['/', '/', ..] or ['-', '-', ..] => line.TrimEnd('=').Length != 43,
        _ => false,
    };
}
