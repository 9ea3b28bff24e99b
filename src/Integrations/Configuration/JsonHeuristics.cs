using System.Text.RegularExpressions;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// Guesses whether a configuration row that is not valid JSON was meant as JSON, or is a text that merely starts with a
/// bracket, such as a template, a route, a pattern or an IPv6 address.
/// </summary>
/// <remarks>
/// <c>RowReader</c> tries to parse a text if any of these three tests holds. If that fails, the strictest test that
/// holds decides:
/// <list type="bullet">
/// <item><see cref="BeginsAsJson"/>, as for <c>{"Port":25</c>: the row is an error.</item>
/// <item><see cref="ResemblesJson"/>, as for <c>{Port:25}</c>: the row is reported as doubtful.</item>
/// <item><see cref="MayBeJson"/>, as for <c>{0} items</c>: the row is plain text.</item>
/// </list>
/// </remarks>
internal static partial class JsonHeuristics
{
    private const RegexOptions Options = RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture;

    /// <summary>Whether a text begins with a bracket, behind any comments.</summary>
    internal static bool MayBeJson(string text) => WithoutComments(text) is ['[' or '{', ..];

    /// <summary>
    /// Whether the text may have been intended as JSON. That is a guess, because lists such as <c>[web1, web2]</c> and
    /// selectors such as <c>{job="api"}</c> are ordinary settings too.
    /// </summary>
    internal static bool ResemblesJson(string text)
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

        // It may be an array. Judge it by its first item, behind all opening brackets.
        var items = WithoutComments(rest.TrimStart("[ \t\r\n"));
        return IsObject(items) || FirstItem().IsMatch(items);
    }

    /// <summary>
    /// Whether the text begins as only JSON does: with a quote behind its bracket, or a comment or nothing behind its
    /// brace. If it then does not parse, that is an error.
    /// </summary>
    internal static bool BeginsAsJson(string text) => StrictStart().IsMatch(text);

    [GeneratedRegex("""^\s* (//[^\n]*\n\s*)* ( (\[\s*)? \{\s* (" | // | /\* | $) | \[\s* " )""", Options)]
    private static partial Regex StrictStart();

    /// <summary>Whether the text starts like a JSON object, and not like a template.</summary>
    private static bool IsObject(ReadOnlySpan<char> text) =>
        QuotedName().IsMatch(text) || (BareName().IsMatch(text) && !Template().IsMatch(text));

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

    /// <summary>
    /// Matches a brace that is followed by a quote (typographic ones too), a comment, a comma or nothing:
    /// <c>{'Host':1}</c>.
    /// </summary>
    [GeneratedRegex("""^\{ \s* ( ["'\u201c\u201d\u201e\u2018\u2019] | // | /\* | \#\s | , | \z )""", Options)]
    private static partial Regex QuotedName();

    /// <summary>
    /// Matches an unquoted property name, as in <c>{Port:25}</c> or <c>{Host:"x"}</c>, but not a format item or route
    /// constraint, as in <c>{Sum:0.00}</c> or <c>{id:int}</c>.
    /// </summary>
    [GeneratedRegex(
        """
            ^\{ \s* [^\W\d][\w.-]*
            ( \s* [:=]? \s* ["\u201c\u201d\u201e]
            | \s* : ( [\s'\u2018\[{] | ( -?[1-9][\d.]* | true | false | null ) \s* ( [,}] | \z ) ) )
            """,
        Options
    )]
    private static partial Regex BareName();

    /// <summary>Matches a placeholder with more text after it: <c>{Time: HH} {Message}</c>.</summary>
    [GeneratedRegex("""^\{ [^{}"\n]* \} \s* [^\s,;\]]""", Options)]
    private static partial Regex Template();

    /// <summary>
    /// Matches the start of an array's items. Its lines are: a double quote or nothing; a single-quoted string; a
    /// number, boolean or null, as in <c>80, 443</c>; a list of bare words, as in <c>a, b]</c>.
    /// </summary>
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

    /// <summary>Matches a range of numbers or versions, as NuGet and Maven write them: <c>[1.0,2.0)</c>.</summary>
    [GeneratedRegex("""^\[ [\w.+\s-]* , [\w.+\s-]* [)\[] \s* \z | ^\[ [\w.+\s-]* , \s* \d+(\.\d+){2} """, Options)]
    private static partial Regex Interval();

    /// <summary>Matches an object after a comment that was never closed: <c>/* mail {"Host":"x"}</c>.</summary>
    [GeneratedRegex("""^/\* \s [^{]* \{ \s* " """, Options)]
    private static partial Regex UnclosedComment();
}
