using System.Collections;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>The text that was specified for an option, and its source, which error messages name.</summary>
internal readonly record struct SpecifiedValue(string Text, string Source);

/// <summary>
/// Collects the options from the command line, the environment and the configuration file, in that order of precedence.
/// It validates their names; <see cref="OptionReader"/> validates the values.
/// </summary>
/// <remarks>
/// The sources are read in that order, and the first value wins. A known option has a <c>Name</c> (<c>data</c>), a
/// <c>Flag</c> (<c>--data</c>) and a <c>Variable</c> (<c>RAFT_DATA</c>). Its <c>Value</c> is not its value, but the
/// placeholder that <c>--help</c> shows, such as <c>FOLDER</c>; null for a switch.
/// </remarks>
internal sealed class OptionSources
{
    private readonly Dictionary<string, SpecifiedValue> _specified = [];
    private readonly List<string> _errors;
    private readonly List<string> _warnings;

    private OptionSources(List<string> errors, List<string> warnings)
    {
        _errors = errors;
        _warnings = warnings;
    }

    public bool Help { get; private set; }

    /// <summary>Whether the help was asked for as <c>--help all</c>.</summary>
    public bool IsFullHelp { get; private set; }

    /// <summary>No variable or file can set this, because it keeps the node from starting.</summary>
    public bool Check { get; private set; }

    public bool Version { get; private set; }

    /// <summary>
    /// Whether the configuration file can't be read. Missing options are then not reported, because it may have them.
    /// </summary>
    public bool IsFileUnreadable { get; private set; }

    public static OptionSources Read(
        IReadOnlyList<string> arguments,
        IDictionary environment,
        List<string> errors,
        List<string> warnings
    )
    {
        var sources = new OptionSources(errors, warnings);
        sources.ReadCommandLine(arguments);
        if (!sources.Help && !sources.Version)
        {
            sources.ReadEnvironment(environment);
            sources.ReadFile();
        }

        return sources;
    }

    /// <summary>An option's value; null if no source specifies it.</summary>
    public SpecifiedValue? this[string name] => _specified.TryGetValue(name, out var specified) ? specified : null;

    private void ReadCommandLine(IReadOnlyList<string> arguments)
    {
        for (var at = 0; at < arguments.Count; at++)
        {
            var argument = arguments[at];
            var equalsSign = argument.IndexOf('=', StringComparison.Ordinal);
            var flag = equalsSign < 0 ? argument : argument[..equalsSign];
            if (flag is "--help" or "-h" or "-?")
            {
                Help = true;
                IsFullHelp |=
                    (equalsSign < 0 ? arguments.ElementAtOrDefault(at + 1) : argument[(equalsSign + 1)..]) is "all";
            }
            else if (flag == "--check")
            {
                Check = true;
                if (equalsSign >= 0)
                {
                    _errors.Add("--check takes no value");
                }
            }
            else if (flag == "--version")
            {
                Version = true;
            }
            else if (Array.Find(OptionList.All, known => known.Flag == flag) is not { } option)
            {
                var hint = HintFor(flag, OptionList.All.Select(known => known.Flag).Append("--check"));
                _errors.Add(
                    flag.StartsWith('-')
                        ? Unknown(flag, "option", hint)
                        : $"'{argument}' is an unexpected argument{hint}"
                );
                // Skip its value, if it has one, so that it is not reported as a second error.
                if (equalsSign < 0 && flag.StartsWith('-') && HasValueAt(arguments, at + 1))
                {
                    at++;
                }
            }
            else if (equalsSign >= 0)
            {
                Add(option.Name, argument[(equalsSign + 1)..], flag);
            }
            else if (option.Value is null)
            {
                // A switch, which takes no value.
                Add(option.Name, "true", flag);
            }
            else if (HasValueAt(arguments, at + 1))
            {
                Add(option.Name, arguments[++at], flag);
            }
            else
            {
                _errors.Add($"{flag} requires a value: {OptionList.Describe(option)}");
            }
        }
    }

    // Whether an argument is there, and is not the next option.
    private static bool HasValueAt(IReadOnlyList<string> arguments, int at) =>
        at < arguments.Count && !arguments[at].StartsWith("--", StringComparison.Ordinal);

    private void Add(string name, string text, string source)
    {
        if (!TryAdd(name, text, source))
        {
            _errors.Add($"{source} is specified twice");
        }
    }

    /// <summary>
    /// Stores a value unless the option has one. Values are trimmed, because a script with Windows line ends leaves a
    /// carriage return on them. A path is not trimmed, because a file may really have such a name; it is checked later.
    /// </summary>
    private bool TryAdd(string name, string text, string source) =>
        _specified.TryAdd(name, new SpecifiedValue(IsPath(name) ? text : text.Trim(), source));

    /// <summary>Whether an option takes a path.</summary>
    private static bool IsPath(string name) =>
        Array.Exists(OptionList.All, known => known.Name == name && known.Value is "FILE" or "FOLDER");

    private void ReadEnvironment(IDictionary environment)
    {
        foreach (DictionaryEntry entry in environment)
        {
            var variable = (string)entry.Key;

            // The foreign variables have the prefix too, but belong to other programs, such as raftctl.
            if (
                !variable.StartsWith("RAFT_", StringComparison.Ordinal)
                || OptionList.ForeignVariables.Contains(variable)
            )
            {
                continue;
            }

            if (Array.Find(OptionList.All, known => known.Variable == variable) is { } option)
            {
                TryAdd(option.Name, (string?)entry.Value ?? "", variable);
            }
            else
            {
                var hint = HintFor(variable, OptionList.All.Select(known => known.Variable));
                _errors.Add(Unknown(variable, "variable", hint));
            }
        }
    }

    private void ReadFile()
    {
        if (this[OptionList.Config.Name] is not { } config)
        {
            return;
        }

        // The file counts as unreadable until it turns out to hold a JSON object.
        IsFileUnreadable = true;
        try
        {
            var text = TextFile.DecodeExactly(TextFile.ReadBytes(config.Text), "the file");
            using var file = JsonDocument.Parse(
                text,
                new JsonDocumentOptions { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip }
            );
            if (file.RootElement.ValueKind != JsonValueKind.Object)
            {
                _errors.Add($"{config.Source} {config.Text} does not contain a JSON object");
                return;
            }

            IsFileUnreadable = false;
            var names = new HashSet<string>();
            foreach (var property in file.RootElement.EnumerateObject())
            {
                ReadProperty(config.Text, property, isFirst: names.Add(property.Name));
            }
        }
        catch (JsonException broken)
        {
            _errors.Add(
                $"{config.Source} {config.Text} is not valid JSON: "
                    + $"line {broken.LineNumber + 1}, byte {broken.BytePositionInLine + 1}"
            );
        }
        catch (InvalidOperationException)
        {
            // The parser accepts such an escape, and throws only when the string is read.
            _errors.Add($"{config.Source} {config.Text} has an unpaired surrogate (\\ud800 to \\udfff) in a string");
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or ArgumentException)
        {
            _errors.Add($"{config.Source} {config.Text} can't be read: {OneLine.Of(unread)}");
        }
    }

    private void ReadProperty(string file, JsonProperty property, bool isFirst)
    {
        var source = $"\"{property.Name}\" in {file}";

        // The file can't name another configuration file.
        if (
            Array.Find(OptionList.All, known => known.Name == property.Name && known != OptionList.Config)
            is not { } option
        )
        {
            var hint = HintFor(property.Name, OptionList.All.Select(known => known.Name));
            _errors.Add(Unknown(source, "option", hint));
            return;
        }

        if (!isFirst)
        {
            // Only a warning, because a node that already runs with such a file must be able to restart.
            _warnings.Add(
                $"{source} is a duplicate: the first value is used, and {property.Value.GetRawText()} is ignored"
            );
            return;
        }

        if (ToCommandLineText(option, property.Value) is not { } text)
        {
            _errors.Add(
                option.Name == "members"
                    ? $"{source} must be an object: {{\"n1\": \"http://127.0.0.1:8001/127.0.0.1:7001\"}}"
                    : $"{source} must be a string, a number or a boolean"
            );
            return;
        }

        TryAdd(option.Name, text, source);
    }

    /// <summary>The text that the command line would have for a JSON value; null if it has a wrong type.</summary>
    private static string? ToCommandLineText(OptionAttribute option, JsonElement value)
    {
        var takesList = option.Value is "LIST" or "NAMES" or "ORIGINS" or "HOSTS";
        switch (value.ValueKind)
        {
            case JsonValueKind.String:
                return value.GetString();
            case JsonValueKind.Number when WholeNumber.Of(value) is { } whole:
                // An integer may be written as 1000.0, which the options' parsers would reject.
                return whole.ToString(CultureInfo.InvariantCulture);
            case JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False:
                return value.GetRawText();
            case JsonValueKind.Object when option.Name == "members":
                // {"n1": "A", "n2": "B"} becomes n1=A,n2=B.
                return string.Join(',', value.EnumerateObject().Select(member => $"{member.Name}={member.Value}"));
            case JsonValueKind.Array when takesList:
                return value.EnumerateArray().All(item => item.ValueKind == JsonValueKind.String)
                    ? string.Join(',', value.EnumerateArray().Select(item => item.GetString()))
                    : null;
            default:
                return null;
        }
    }

    // Only a close spelling counts, because a removed option often resembles an unrelated one.
    private static string HintFor(string name, IEnumerable<string> known) =>
        NearestName.Hint(name, known, lettersPerEdit: 6);

    // After an upgrade, an unknown name is more often a removed option than a typing error.
    private static string Unknown(string name, string kind, string hint) =>
        $"{name} is not a known {kind}{(hint is "" ? "." : hint)} If it worked before an upgrade, remove it: see the "
        + "upgrade steps in CHANGELOG.md";
}
