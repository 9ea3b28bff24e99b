using System.Buffers;
using System.Globalization;

namespace RaftCluster.Shared;

/// <summary>
/// Detects characters that were probably not meant as part of a path: a quotation mark, an unexpanded <c>~</c> or
/// variable, a carriage return, a comment. The path is never corrected, because a folder with that name may already
/// exist. This source is compiled into the node and raftctl.
/// </summary>
internal static class PathText
{
    private const string OuterQuotes = "'‘’`";

    private static readonly SearchValues<char> _quotes = SearchValues.Create("\"“”„«»");

    /// <summary>Checks a path that is about to be created.</summary>
    /// <returns>A message that names the mistake and its fix; null for an ordinary path.</returns>
    public static string? FindMistake(string path)
    {
        foreach (var letter in path)
        {
            if (char.IsControl(letter) || char.GetUnicodeCategory(letter) is UnicodeCategory.Format)
            {
                return $"has {DescribeCharacter(letter)} in it: remove that character";
            }
        }

        if (path.AsSpan().IndexOfAny(_quotes) is var at and >= 0)
        {
            return $"has a quotation mark in it, {path[at]}, which would be part of the name: remove it";
        }

        return path switch
        {
            [var first, ..] when OuterQuotes.Contains(first, StringComparison.Ordinal) => OuterQuoteMessage(first),
            [.., var last] when OuterQuotes.Contains(last, StringComparison.Ordinal) => OuterQuoteMessage(last),
            [var first, ..] when char.IsWhiteSpace(first) => "begins with a space: remove it",
            [.., var last] when char.IsWhiteSpace(last) => "ends with a space: remove it",
            ['~', ..] => "begins with ~, which was not expanded to your home directory: use the full path",
            ['$', ..] or ['%', _, ..] => "begins with a variable that was not expanded: use the full path",
            _ when path.Contains("/$", StringComparison.Ordinal) || path.Contains("${", StringComparison.Ordinal) =>
                "contains a variable that was not expanded: use the full path",
            _ when path.StartsWith("file:", StringComparison.OrdinalIgnoreCase) =>
                "is a URL: use a plain file system path",
            // C://data is a path with a drive letter, and no URL.
            _ when path.Contains("://", StringComparison.Ordinal) && path is not [_, ':', ..] =>
                "is a URL: use the path of a local directory",
            [_, ':', '\\' or '/', ..] when !OperatingSystem.IsWindows() =>
                "begins with a Windows drive letter: use a path that is valid on this machine",
            _ => FindTrailingComment(path),
        };
    }

    /// <summary>Quotes a path, where necessary, for a command that the user can paste into a shell.</summary>
    public static string Quote(string path) =>
        path.All(letter =>
            char.IsLetterOrDigit(letter)
            || letter == Path.DirectorySeparatorChar
            || letter is '/' or '.' or '-' or '_' or ':' or '+'
        )
            ? path
        : OperatingSystem.IsWindows() ? QuoteForPowerShell(Path.TrimEndingDirectorySeparator(path))
        : $"'{path.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    /// <summary>Quotes a command's first word. Without its call operator, PowerShell would read a string.</summary>
    public static string QuoteProgram(string path) =>
        OperatingSystem.IsWindows() && Quote(path) != path ? $"& {Quote(path)}" : Quote(path);

    /// <summary>Escapes invisible characters for a message, such as <c>\r</c> for a carriage return.</summary>
    public static string Escape(string path) =>
        string.Concat(
            path.Select(letter =>
                letter switch
                {
                    '\r' => "\\r",
                    '\n' => "\\n",
                    '\t' => "\\t",
                    _ when char.IsControl(letter) || char.GetUnicodeCategory(letter) is UnicodeCategory.Format =>
                        $"\\u{(int)letter:x4}",
                    _ => letter.ToString(),
                }
            )
        );

    // Double quotes also work in cmd.exe, but both shells expand variables in them. PowerShell accepts curly quotes too.
    private static string QuoteForPowerShell(string path) =>
        path.Any(letter => letter is '$' or '`' or '%' or '“' or '”' or '„')
            ? $"'{string.Concat(path.Select(DoubleIfSingleQuote))}'"
            : $"\"{path}\"";

    private static string DoubleIfSingleQuote(char letter) =>
        new(letter, letter is '\'' or '‘' or '’' or '‚' or '‛' ? 2 : 1);

    private static string DescribeCharacter(char letter) =>
        letter switch
        {
            '\r' => @"a carriage return (\r, as files with Windows line ends leave it)",
            '\n' => @"a line end (\n)",
            '\t' => @"a tab (\t)",
            _ => $"an invisible character (U+{(int)letter:X4})",
        };

    private static string OuterQuoteMessage(char quote) =>
        $"has a quotation mark around it, {quote}, which would be part of the name: remove it";

    /// <summary>
    /// Detects a trailing comment, as in <c>./data # the big disk</c>. An existing parent folder with a name like
    /// <c>disk #1</c> is accepted.
    /// </summary>
    private static string? FindTrailingComment(string path)
    {
        var commentStart = path.IndexOf(" #", StringComparison.Ordinal);
        if (commentStart < 0)
        {
            return null;
        }

        var nameEnd = path.IndexOfAny([Path.DirectorySeparatorChar, Path.AltDirectorySeparatorChar], commentStart);
        var isInExistingParent = nameEnd >= 0 && Directory.Exists(path[..nameEnd]);
        return isInExistingParent ? null : "has a trailing comment (#), which would be part of the name: remove it";
    }
}
