using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// The parsed arguments of an offline command: options with a value, switches, and positional arguments.
/// </summary>
internal sealed class OfflineArguments
{
    /// <summary>The only option that may be specified more than once.</summary>
    private const string RepeatableOption = "--identity";

    private readonly List<(string Name, string Value)> _options = [];
    private readonly HashSet<string> _switches = [];

    private OfflineArguments() { }

    /// <summary>The positional arguments, in order.</summary>
    public List<string> Positional { get; } = [];

    public bool Help { get; private set; }

    /// <summary>An option's value; null if it was not given.</summary>
    public string? this[string option] => All(option).FirstOrDefault();

    public IEnumerable<string> All(string option) =>
        _options.Where(each => each.Name == option).Select(each => each.Value);

    public bool Has(string name) => _switches.Contains(name);

    /// <summary>The same options with one other positional argument.</summary>
    /// <param name="defaults">The values of options that were not given; null for none.</param>
    public OfflineArguments For(string positional, params (string Name, string? Value)[] defaults)
    {
        var copy = new OfflineArguments { Positional = { positional } };
        copy._options.AddRange(_options);
        copy._options.AddRange(from one in defaults where one.Value is not null select (one.Name, one.Value!));
        copy._switches.UnionWith(_switches);
        return copy;
    }

    /// <summary>Parses arguments.</summary>
    /// <param name="options">The options that take a value.</param>
    /// <param name="switches">Those that take none.</param>
    /// <param name="error">The usage error; null if there is none.</param>
    public static OfflineArguments Read(
        ReadOnlySpan<string> words,
        string[] options,
        string[] switches,
        out string? error
    )
    {
        error = null;
        var parsed = new OfflineArguments();
        for (var at = 0; at < words.Length && error is null; at++)
        {
            var (word, assigned) = Split(words[at]);
            if (word is "--help" or "-h" or "-?")
            {
                parsed.Help = true;
            }
            else if (switches.Contains(word))
            {
                error = assigned is null ? null : $"{word} takes no value";
                parsed._switches.Add(word);
            }
            else if (!word.StartsWith('-') || word == "-")
            {
                // A lone "-" is no option, although it starts with a dash.
                parsed.Positional.Add(words[at]);
            }
            else if (!options.Contains(word))
            {
                error = $"{word} is not an option here{NearestName.Hint(word, options.Concat(switches))}";
            }
            else if (assigned is null && (at + 1 == words.Length || IsKnown(Split(words[at + 1]).Word)))
            {
                error = $"{word} needs a value";
            }
            else if (parsed[word] is not null && word != RepeatableOption)
            {
                error = $"{word} is specified twice";
            }
            else
            {
                parsed._options.Add((word, assigned ?? words[++at]));
            }
        }

        return parsed;

        bool IsKnown(string name) => options.Contains(name) || switches.Contains(name);
    }

    /// <summary>Splits <c>--name=value</c> at its equals sign. For any other word the value is null.</summary>
    private static (string Word, string? Assigned) Split(string word)
    {
        var equalsAt = word.StartsWith("--", StringComparison.Ordinal)
            ? word.IndexOf('=', StringComparison.Ordinal)
            : -1;
        return equalsAt < 0 ? (word, null) : (word[..equalsAt], word[(equalsAt + 1)..]);
    }
}
