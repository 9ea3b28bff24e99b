namespace RaftCluster.Shared;

/// <summary>Splits a token file into lines. This source is compiled into the node, the client and raftctl.</summary>
internal static class TokenLines
{
    /// <summary>Returns each line that has content, with its line number and without a trailing comment.</summary>
    /// <remarks>
    /// A comment begins with <c>#</c>, at the start of a line or after a space. Lines that other formats take for
    /// comments or headings count as comments too.
    /// </remarks>
    public static IEnumerable<(int Number, string Text)> Of(string file)
    {
        var number = 0;
        // Concatenated files can have a byte-order mark in the middle.
        foreach (var line in file.Replace("\uFEFF", "", StringComparison.Ordinal).ReplaceLineEndings("\n").Split('\n'))
        {
            number++;
            var text = line.Trim().Split([" #", "\t#"], StringSplitOptions.TrimEntries)[0];
            // A separator line such as ------ must not become a token, because it could be guessed.
            if (!IsComment(text) && text.Any(char.IsLetterOrDigit))
            {
                yield return (number, text);
            }
        }
    }

    private static bool IsComment(string line) =>
        line switch
        {
            // Comments and [section] headings, as in INI files, C and XML.
            ['#' or ';', ..] or ['[', .., ']'] or ['/', '*', ..] or ['<', '!', '-', '-', ..] => true,

            // These start comments too, but a token of 32 random bytes in base64 can also start like this. So a line of
            // that length, 43 characters before the padding, counts as a token.
            ['/', '/', ..] or ['-', '-', ..] => line.TrimEnd('=').Length != 43,
            _ => false,
        };
}
