using System.Text.RegularExpressions;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// Tells a configuration row that is broken JSON, such as <c>{"Port":25</c>, from a text that merely starts with a
/// bracket, such as a template, a route, a pattern or an IPv6 address.
/// </summary>
internal static partial class JsonHeuristics
{
    /// <summary>Whether a text begins with a bracket, behind any comments.</summary>
    internal static bool MayBeJson(string text) => WithoutComments(text) is ['[' or '{', ..];

    /// <summary>
    /// Whether the text begins as only JSON does: with a quote behind its bracket, or a comment or nothing behind its
    /// brace. If it then does not parse, that is an error.
    /// </summary>
    internal static bool BeginsAsJson(string text) => JsonStart().IsMatch(WithoutComments(text));

    [GeneratedRegex(
        """^( (\[\s*)? \{\s* (" | // | /\* | $) | \[\s* " )""",
        RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture
    )]
    private static partial Regex JsonStart();

    /// <summary>
    /// Skips leading white space and comments. JSON has no comments with <c>#</c>, but people write them.
    /// </summary>
    private static ReadOnlySpan<char> WithoutComments(ReadOnlySpan<char> text)
    {
        while (true)
        {
            text = text.TrimStart();
            if (text is ['/', '*', .. var block] && block.IndexOf("*/") is >= 0 and var close)
            {
                text = block[(close + 2)..];
            }
            else if (text is ['/', '/', ..] or ['#', ..] && text.IndexOf('\n') is >= 0 and var end)
            {
                text = text[end..];
            }
            else
            {
                return text;
            }
        }
    }
}
