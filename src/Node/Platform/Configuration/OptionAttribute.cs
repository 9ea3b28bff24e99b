using System.Runtime.CompilerServices;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// Declares an option on the property of <see cref="NodeOptions"/> that stores its value. The property's initial value
/// is the default. The subclass decides how <see cref="OptionReader"/> parses and validates the value.
/// </summary>
[AttributeUsage(AttributeTargets.Property, AllowMultiple = true)]
internal abstract class OptionAttribute(string name, string? value, string help, string file, int line) : Attribute
{
    /// <summary>The name in the file, from which the flag and the environment variable are derived.</summary>
    public string Name => name;

    /// <summary>The placeholder for the value in <c>--help</c>; null for a switch.</summary>
    public string? Value => value;

    /// <summary>The help text, without the default.</summary>
    public string Help => help;

    /// <summary>Where it is declared. It orders the help, because reflection guarantees no order.</summary>
    public (string File, int Line) Position => (file, line);

    /// <summary>Describes the default in the help, if the property's initial value does not.</summary>
    public string? Default { get; set; }

    /// <summary>A word that sets the property to null, which means no limit.</summary>
    public string? Unlimited { get; set; }

    /// <summary>Names of options, separated by spaces. Without one of them, this option is an error.</summary>
    public string? Requires { get; set; }

    public string Flag => $"--{Name}";

    public string Variable => VariableOf(Name);

    /// <summary>Whether it has this name, or begins with it if that ends in a dash.</summary>
    public bool Matches(string pattern) =>
        pattern.EndsWith('-') ? Name.StartsWith(pattern, StringComparison.Ordinal) : Name == pattern;

    public static string VariableOf(string name) => $"RAFT_{name.ToUpperInvariant().Replace('-', '_')}";
}

/// <summary>An option with its own syntax, or one that depends on others. The reader has code for it.</summary>
internal sealed class CustomOptionAttribute(
    string name,
    string? value,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, value, help, file, line);

/// <summary>A flag without a value.</summary>
internal sealed class SwitchOptionAttribute(
    string name,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, value: null, help, file, line);

/// <summary>A name that follows the rules for a node's id.</summary>
internal sealed class NameOptionAttribute(
    string name,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, "NAME", help, file, line);

internal sealed class FileOptionAttribute(
    string name,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, "FILE", help, file, line);

/// <summary>A duration. The bounds are inclusive, and are written as on the command line.</summary>
internal sealed class TimeOptionAttribute(
    string name,
    string min,
    string max,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, "TIME", help, file, line)
{
    public TimeSpan Min => Parse(min);

    public TimeSpan Max => Parse(max);

    private static TimeSpan Parse(string bound) =>
        Duration.TryParse(bound, out var time) ? time : throw new FormatException($"'{bound}' is not a duration");
}

/// <summary>A number of bytes. The bounds are inclusive, and are written as on the command line.</summary>
internal sealed class SizeOptionAttribute(
    string name,
    string min,
    string max,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, "SIZE", help, file, line)
{
    public long Min => Parse(min);

    public long Max => Parse(max);

    private static long Parse(string bound) =>
        ByteSize.TryParse(bound, out var bytes) ? bytes : throw new FormatException($"'{bound}' is not a size");
}

/// <summary>An integer. The bounds are inclusive.</summary>
internal sealed class NumberOptionAttribute(
    string name,
    int min,
    int max,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, "NUMBER", help, file, line)
{
    public int Min => min;

    public int Max => max;
}

/// <summary>
/// One of several words, for an enum or a boolean. Spaces separate the words. A word that differs from the name of its
/// value is written <c>word=Value</c>, as in <c>"debug info=Information warning"</c>.
/// </summary>
internal sealed class ChoiceOptionAttribute(
    string name,
    string value,
    string words,
    string help,
    [CallerFilePath] string file = "",
    [CallerLineNumber] int line = 0
) : OptionAttribute(name, value, help, file, line)
{
    /// <summary>Further words that are accepted, but that messages do not list.</summary>
    public string Aliases { get; set; } = "";

    public IEnumerable<string> Words => Split(words).Select(pair => pair[0]);

    /// <summary>The name of the value that a word selects; null for an unknown word.</summary>
    public string? ValueOf(string word) =>
        Split($"{words} {Aliases}").FirstOrDefault(pair => IsSame(pair[0], word))?[^1];

    /// <summary>The word that selects a value, given by its name.</summary>
    public string WordOf(string valueName) => Split(words).First(pair => IsSame(pair[^1], valueName))[0];

    private static bool IsSame(string left, string right) => left.Equals(right, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Splits a list into its choices. In each, the first element is the word and the last is the value's name. Without
    /// <c>=</c> they are the same element.
    /// </summary>
    private static IEnumerable<string[]> Split(string list) =>
        list.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(choice => choice.Split('='));
}
