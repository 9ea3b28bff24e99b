using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>Turns parse errors into helpful messages, with suggestions for what was probably meant.</summary>
internal static class ParseErrors
{
    /// <summary>What other programs call the same thing.</summary>
    private static readonly Dictionary<string, string> _otherNames = new(StringComparer.OrdinalIgnoreCase)
    {
        ["ls"] = "list",
        ["dir"] = "list",
        ["scan"] = "list",
        ["dump"] = "export",
        ["set"] = "put",
        ["write"] = "put",
        ["rm"] = "delete",
        ["del"] = "delete",
        ["remove"] = "delete",
        ["read"] = "get",
        ["cat"] = "get",
        ["incr"] = "add",
        ["show"] = "get",
        ["describe"] = "get",
        ["follow"] = "watch",
        ["restore"] = "backup restore",
        ["snapshot"] = "backup save",
        ["start"] = "up",
        ["run"] = "up",
        ["health"] = "status",
        ["--endpoint"] = "--endpoints",
        ["--host"] = "--endpoints",
        ["--cacert"] = "--ca",
        ["--token"] = "--token-file",
        ["--keys-only"] = "--keys",
        ["--sort-by"] = "--sort",
        ["--order-by"] = "--sort",
    };

    /// <summary>Returns all errors, without duplicates.</summary>
    internal static IEnumerable<string> Of(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        if (command.Subcommands.Count > 0 && parsed.UnmatchedTokens is [var first, ..])
        {
            // An unknown command causes all other errors, so report only that.
            yield return Unknown(parsed.CommandResult, first);
            yield break;
        }

        var isReported = false;
        foreach (var error in parsed.Errors)
        {
            // The parser's errors don't say which word they are about, except by quoting it in the message.
            var unknown = parsed.UnmatchedTokens.FirstOrDefault(word =>
                error.Message.Contains($"'{word}'", StringComparison.Ordinal)
            );
            if (unknown is null || error.SymbolResult is not CommandResult)
            {
                yield return Reworded(error);
            }
            else if (!isReported)
            {
                // Report only the first unknown word, because those after it are often its arguments.
                isReported = true;
                var meantFor = IsBeforeCommandName(parsed, unknown)
                    ? (CommandResult)parsed.CommandResult.Parent!
                    : parsed.CommandResult;
                // In 'put --tll 5s key', the parser takes the mistyped option for an argument, and reports the word
                // that is left over. Name the option instead.
                yield return Unknown(meantFor, OptionLikeArguments(parsed).FirstOrDefault() ?? unknown);
            }
        }
    }

    /// <summary>
    /// Returns the command whose help is relevant to the error: the parsed one, or its parent if an unknown word comes
    /// before the command's name.
    /// </summary>
    internal static CommandResult HelpOf(ParseResult parsed) =>
        parsed.UnmatchedTokens.Any(word => IsBeforeCommandName(parsed, word))
            ? (CommandResult)parsed.CommandResult.Parent!
            : parsed.CommandResult;

    /// <summary>The error of a line that parses, but would lose or misplace a value; null if there is none.</summary>
    internal static string? OfArguments(ParseResult parsed) => MistypedOption(parsed) ?? HelpInPlaceOfValue(parsed);

    /// <summary>The error for the first word that looks like an option and is none; null if there is none.</summary>
    private static string? MistypedOption(ParseResult parsed) =>
        OptionLikeArguments(parsed).FirstOrDefault() is { } unknown
            ? $"{Unknown(parsed.CommandResult, unknown)}\nIf it is a key or a value, write it after '--'."
            : null;

    /// <summary>The error for a script's <c>put key "$value"</c> whose value is <c>-h</c>; otherwise null.</summary>
    private static string? HelpInPlaceOfValue(ParseResult parsed) =>
        parsed.CommandResult.Command.Arguments is [.., ValueArgument value]
        && parsed.GetResult(value) is not { Tokens.Count: > 0 }
        && parsed.Tokens is [.., { Type: TokenType.Argument }, { Type: TokenType.Option } last]
        && last.Value is "-h" or "-?" or "--help"
            ? $"'{last.Value}' asks for help, so nothing was written. If it is the {value.Name}, write it after '--'."
            : null;

    /// <summary>
    /// The words before <c>--</c> that look like options and were taken for arguments, each without any value.
    /// </summary>
    private static IEnumerable<string> OptionLikeArguments(ParseResult parsed) =>
        from argument in parsed.CommandResult.Children.OfType<ArgumentResult>()
        from word in argument.Tokens.Intersect(parsed.Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash))
        where word.Value is ['-', '-', var first, ..] && char.IsAsciiLetter(first)
        select word.Value.Split('=', ' ')[0];

    /// <summary>
    /// Whether a word comes before the command's name, as in <c>tables list</c>, and so was meant as a command.
    /// </summary>
    private static bool IsBeforeCommandName(ParseResult parsed, string word) =>
        parsed.CommandResult.Parent is CommandResult
        && parsed
            .Tokens.TakeWhile(token => token != parsed.CommandResult.IdentifierToken)
            .Any(token => token.Value == word);

    /// <summary>
    /// The message for a word that a command does not know, with a suggestion if there is a likely one.
    /// </summary>
    private static string Unknown(CommandResult at, string word)
    {
        var command = at.Command;
        var isOption = word.StartsWith('-');
        var path = ExampleHelp.PathOf(at) is { Length: > 0 } above ? $"raftctl {above}" : "raftctl";
        if (!isOption && command.Subcommands.Count == 0)
        {
            var table = command.Options.Any(option => option.Name == "--table")
                ? $"--table {word} selects that table, and "
                : "";
            return command.Options.Any(option => option.Name == "--prefix")
                ? $"'{path}' does not accept '{word}'; {table}--prefix {word} selects the keys with that prefix"
                : $"'{path}' does not accept '{word}'; put text with spaces in quotes";
        }

        if (word == "--table" && path is "raftctl get" or "raftctl put" or "raftctl delete" or "raftctl list")
        {
            return $"'{path}' works only on the key-value table kv; for another table, "
                + $"write 'raftctl row {command.Name} TABLE'";
        }

        var names = isOption
            ? Options(at)
            : [.. command.Subcommands.Where(each => !each.Hidden).Select(each => each.Name)];
        var suggestion = SuggestionFor(word, names);
        return $"'{path}' has no {(isOption ? "option" : "command")} '{word}'"
            + (suggestion is null ? "" : $"; did you mean '{suggestion}'?");
    }

    /// <summary>
    /// Which of the valid names was probably meant; null if none is likely. Another program's name for the same thing
    /// comes first, and then a close spelling: one edit for every three letters.
    /// </summary>
    private static string? SuggestionFor(string word, HashSet<string> names)
    {
        if (_otherNames.TryGetValue(word, out var ours) && names.Contains(ours.Split(' ')[0]))
        {
            return ours;
        }

        var closest = names.MinBy(name => Distance(name, word));
        return closest is not null && Distance(closest, word) <= Math.Max(1, word.Length / 3) ? closest : null;
    }

    /// <summary>The names of a command's options, including those that it inherits from its parents.</summary>
    private static HashSet<string> Options(CommandResult command)
    {
        var names = command.Command.Options.Select(option => option.Name).ToHashSet();
        for (var above = command.Parent as CommandResult; above is not null; above = above.Parent as CommandResult)
        {
            names.UnionWith(above.Command.Options.Where(option => option.Recursive).Select(option => option.Name));
        }

        return names;
    }

    /// <summary>Rewords the parser's messages, which name .NET types when a value does not fit.</summary>
    private static string Reworded(ParseError error)
    {
        if (
            error.SymbolResult is CommandResult { Parent: not null, Command: var group }
            && error.Message.StartsWith("Required command", StringComparison.Ordinal)
        )
        {
            var names = group.Subcommands.Where(static each => !each.Hidden).Select(static each => each.Name);
            return $"'{group.Name}' needs a command: {string.Join(", ", names)}";
        }

        if (!error.Message.StartsWith("Cannot parse argument", StringComparison.Ordinal))
        {
            return error.Message;
        }

        var (name, type, words) = error.SymbolResult switch
        {
            OptionResult option => (option.Option.Name, option.Option.ValueType, option.Tokens),
            ArgumentResult { Parent: OptionResult option } argument => (
                option.Option.Name,
                option.Option.ValueType,
                argument.Tokens
            ),
            ArgumentResult argument => (argument.Argument.Name, argument.Argument.ValueType, argument.Tokens),
            _ => ("the value", typeof(object), []),
        };
        type = Nullable.GetUnderlyingType(type) ?? type;
        var expected = type switch
        {
            { IsEnum: true } => "one of " + string.Join(", ", Enum.GetNames(type)).ToLowerInvariant(),
            _ => "an integer, such as 1000",
        };
        return $"{name} must be {expected}, not '{(words is [.., var last] ? last.Value : "")}'";
    }

    /// <summary>The case-insensitive edit distance, counting a swap of adjacent letters as one edit.</summary>
    private static int Distance(string a, string b)
    {
        // Three rows of the distance matrix: those for i - 2, i - 1 and i letters of a.
        var before = new int[b.Length + 1];
        var last = Enumerable.Range(0, b.Length + 1).ToArray();
        var next = new int[b.Length + 1];
        for (var i = 1; i <= a.Length; i++)
        {
            next[0] = i;
            for (var j = 1; j <= b.Length; j++)
            {
                var one = char.ToLowerInvariant(a[i - 1]);
                var other = char.ToLowerInvariant(b[j - 1]);
                // The cheapest of deleting, inserting and replacing a letter.
                next[j] = Math.Min(Math.Min(last[j] + 1, next[j - 1] + 1), last[j - 1] + (one == other ? 0 : 1));
                var isSwap =
                    i > 1
                    && j > 1
                    && one == char.ToLowerInvariant(b[j - 2])
                    && char.ToLowerInvariant(a[i - 2]) == other;
                if (isSwap)
                {
                    next[j] = Math.Min(next[j], before[j - 2] + 1);
                }
            }

            (before, last, next) = (last, next, before);
        }

        return last[b.Length];
    }
}
