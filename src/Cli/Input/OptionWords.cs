using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>
/// Decides which word is the value of which option, before the parser runs. The parser would give a flag the next word
/// if that is <c>true</c> or <c>false</c>, read <c>--name=</c> as <c>--name</c>, take the 1 of <c>--flag=1</c> for an
/// argument, and use the next option as a missing value.
/// </summary>
internal static class OptionWords
{
    /// <summary>Returns words that the parser reads as they were meant.</summary>
    /// <param name="command">The root of the commands.</param>
    /// <param name="words">The command line.</param>
    /// <param name="error">The first mistake in an option; null for none.</param>
    internal static string[] Disambiguate(Command command, string[] words, out string? error)
    {
        error = null;
        List<string> exact = [];
        List<Option> options = [.. command.Options];
        var at = 0;
        for (; at < words.Length && words[at] != "--"; at++)
        {
            var (word, next) = (words[at], words.ElementAtOrDefault(at + 1));
            if (
                command.Subcommands.FirstOrDefault(each => each.Name == word || each.Aliases.Contains(word)) is
                { } inner
            )
            {
                command = inner;
                options = [.. options.Where(static each => each.Recursive), .. inner.Options];
            }

            var (name, value) = Split(word);
            var option = Find(options, name);
            if (option is null && word is ['-', not '-', _, ..])
            {
                // A short option may touch its value, as in -n5.
                (name, value) = (word[..2], word[2..]);
                option = Find(options, name);
            }

            if (option is null)
            {
                exact.Add(word);
            }
            else if (option.ValueType == typeof(bool) || option.Arity.MaximumNumberOfValues == 0)
            {
                var takesBoolean = option.Arity.MaximumNumberOfValues > 0;
                if (value is not null && !(takesBoolean && bool.TryParse(value, out _)))
                {
                    error ??= $"{name} takes no value. If '{word}' is a key or a value, write it after '--'.";
                }

                exact.Add(value is null && takesBoolean && bool.TryParse(next, out _) ? $"{name}=true" : word);
            }
            else if (value is "")
            {
                exact.AddRange([name, ""]);
            }
            else if (value is null && option.Arity.MinimumNumberOfValues > 0 && next is not (null or "--"))
            {
                if (Find(options, Split(next).Name) is not null || LooksLikeOption(next))
                {
                    error ??= $"{name} needs a value. If '{next}' is that value, write '{name}={next}'.";
                }

                exact.AddRange([word, next]);
                at++;
            }
            else
            {
                exact.Add(word);
            }
        }

        return [.. exact, .. words[at..]];
    }

    /// <summary>The number of words after <c>--</c>. They are a command's last arguments.</summary>
    internal static int CountAfterDashes(ParseResult parsed) =>
        parsed.Tokens.SkipWhile(static word => word.Type != TokenType.DoubleDash).Skip(1).Count();

    private static bool LooksLikeOption(string word) =>
        word is ['-', '-', >= 'a' and <= 'z', ..] or ['-', >= 'a' and <= 'z'];

    private static (string Name, string? Value) Split(string word) =>
        word.AsSpan().IndexOfAny('=', ':') is >= 0 and var at ? (word[..at], word[(at + 1)..]) : (word, null);

    private static Option? Find(List<Option> options, string name) =>
        options.Find(option => option.Name == name || option.Aliases.Contains(name));
}
