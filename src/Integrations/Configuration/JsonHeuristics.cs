using System.Text.RegularExpressions;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// Heuristics that distinguish JSON with a typo from text that merely starts with a bracket, such as templates, routes,
/// patterns and IPv6 addresses.
/// </summary>
internal static partial class JsonHeuristics
{
    private const RegexOptions Options = RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture;

    /// <summary>Whether a text begins with a bracket, behind any comments.</summary>
    internal static bool MayBeJson(string text) => WithoutComments(text) is ['[' or '{', ..];

    /// <summary>Whether the text was apparently intended as JSON.</summary>
    internal static bool IsMeantAsJson(string text)
    {
        var rest = WithoutComments(text);
        if (rest is not ['[', ..])
        {
            return IsObject(rest) || UnclosedComment().IsMatch(rest);
        }

        if (Interval().IsMatch(rest))
        {
            return false;
        }

        var items = WithoutComments(rest.TrimStart("[ \t\r\n"));
        return IsObject(items) || FirstItem().IsMatch(items);
    }

    private static bool IsObject(ReadOnlySpan<char> text) =>
        QuotedName().IsMatch(text) || (BareName().IsMatch(text) && !Template().IsMatch(text));

    /// <summary>JSON has no comments with <c>#</c>, but people write them.</summary>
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

    [GeneratedRegex("""^\{ \s* ( ["'\u201c\u201d\u201e\u2018\u2019] | // | /\* | \#\s | , | \z )""", Options)]
    private static partial Regex QuotedName();

    /// <summary>Matches an unquoted property name, but not a format item or route constraint.</summary>
    [GeneratedRegex(
        """
            ^\{ \s* [^\W\d][\w.-]*
            ( \s* [:=]? \s* ["\u201c\u201d\u201e]
            | \s* : ( [\s'\u2018\[{] | ( -?[1-9][\d.]* | true | false | null ) \s* ( [,}] | \z ) ) )
            """,
        Options
    )]
    private static partial Regex BareName();

    /// <summary>A placeholder with more text behind it.</summary>
    [GeneratedRegex("""^\{ [^{}"\n]* \} \s* [^\s,;\]]""", Options)]
    private static partial Regex Template();

    [GeneratedRegex(
        """
            ^( ["\u201c\u201d\u201e\u2018] | \z
            | '[^']*' \s* ( [,\]] | \z )
            | ( -?\d+(\.\d+)? | true | false | null ) ( \s* ( , | \z ) | \s+ \d [\d\s,]* \]? \s* \z )
            | [\w.-]+ ( , \s+ [\w.-]+ )+ \s* \]? \s* \z )
            """,
        Options
    )]
    private static partial Regex FirstItem();

    /// <summary>A range of numbers or versions, as NuGet and Maven write them.</summary>
    [GeneratedRegex("""^\[ [\w.+\s-]* , [\w.+\s-]* [)\[] \s* \z | ^\[ [\w.+\s-]* , \s* \d+(\.\d+){2} """, Options)]
    private static partial Regex Interval();

    [GeneratedRegex("""^/\* \s [^{]* \{ \s* " """, Options)]
    private static partial Regex UnclosedComment();
}
