using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Chaos.Drills;

/// <summary>
/// A command from the manual or from a program's output, with the changes that an operator makes to it. A change fails
/// if the command lacks what it refers to, so a drill notices when its page has changed.
/// </summary>
/// <param name="Text">The line for the shell.</param>
internal sealed partial record ShellCommand(string Text)
{
    /// <summary>The line of a page's block that it came from; otherwise null.</summary>
    public string? Origin { get; private init; }

    /// <summary>The exit code that it must have; null for any. A comment on the page sets it: <c># exit code 2</c>.</summary>
    public int? ExitCode { get; init; } = 0;

    public static ShellCommand OfLine(string line, string origin) =>
        new(line.Split(" # ", 2)[0].Trim())
        {
            Origin = origin,
            ExitCode = Comment().Match(line) is { Success: true } said
                ? int.Parse(said.Groups[1].Value, CultureInfo.InvariantCulture)
                : 0,
        };

    /// <summary>Replaces whole words or paths, all at once.</summary>
    public ShellCommand Replace(params (string Old, string New)[] changes)
    {
        foreach (var (old, _) in changes)
        {
            DrillException.ThrowUnless(Regex.IsMatch(Text, Word(old)), $"there is no '{old}' in: {Text}");
        }

        return Substitute(changes);
    }

    /// <summary>
    /// Puts hosts in the place of an example's nodes. For <c>n2</c> that replaces the name, and the addresses that the
    /// manual gives that node: <c>127.0.0.1:8002</c>, <c>127.0.0.1:7002</c> and <c>10.0.0.2</c>.
    /// </summary>
    public ShellCommand For(params (string Name, Host Host)[] nodes)
    {
        var changes = new List<(string Old, string New)>();
        foreach (var (name, host) in nodes)
        {
            var port = $"{(name[0] == 'r' ? 1 : 0)}0{name[1..]}";
            (string Old, string New)[] own =
            [
                (name, host.Id),
                ($"http://127.0.0.1:8{port}", host.Url),
                ($"127.0.0.1:7{port}", host.Peer),
                ($"http://10.0.0.{name[1..]}:8001", host.Url),
                ($"10.0.0.{name[1..]}", host.Address),
            ];
            DrillException.ThrowUnless(
                own.Any(change => Regex.IsMatch(Text, Word(change.Old))),
                $"there is no node {name} in: {Text}"
            );
            changes.AddRange(own);
        }

        return Substitute(changes);
    }

    public bool Has(string option) => Regex.IsMatch(Text, Word(option));

    /// <summary>The value of an option; null if the option is absent.</summary>
    public string? ValueOf(string option) =>
        Regex.Match(Text, $@"{Word(option)} (\S+)") is { Success: true } found ? found.Groups[1].Value : null;

    /// <summary>Appends words.</summary>
    public ShellCommand Plus(string words) => this with { Text = $"{Text} {words}" };

    /// <summary>Appends options, and removes their earlier values.</summary>
    public ShellCommand With(string options) =>
        options
            .Split(' ')
            .Where(word => word.StartsWith("--", StringComparison.Ordinal))
            .Aggregate(this, (command, option) => command.Without(option))
            .Plus(options);

    /// <summary>Removes an option and its value, if the command has it.</summary>
    public ShellCommand Without(string option) =>
        this with
        {
            Text = Regex.Replace(Text, $@" +{Word(option)}(?:=\S+| +(?!--)\S+)?", ""),
        };

    public override string ToString() => Text;

    private static string Word(string text) => $@"(?<![\w-]){Regex.Escape(text)}(?![\w-])";

    private ShellCommand Substitute(IReadOnlyList<(string Old, string New)> changes) =>
        this with
        {
            Text = Regex.Replace(
                Text,
                string.Join(
                    '|',
                    changes.OrderByDescending(change => change.Old.Length).Select(change => Word(change.Old))
                ),
                found => changes.First(change => change.Old == found.Value).New
            ),
        };

    [GeneratedRegex(@" # exit code (\d+)")]
    private static partial Regex Comment();
}

/// <summary>The result of a command.</summary>
/// <param name="ExitCode">Its exit code.</param>
/// <param name="Out">Its standard output.</param>
/// <param name="Error">Its standard error.</param>
internal sealed record ShellOutput(int ExitCode, string Out, string Error)
{
    public string All => Out + Error;

    /// <summary>The command that was printed behind a label, such as <c>start it</c>.</summary>
    public ShellCommand Printed(string label) => new(Find($@"(?m)^{Regex.Escape(label)} +(.+)$"));

    /// <summary>The first group of a pattern that must be in the output, or all of it if it has no group.</summary>
    public string Find(string pattern) =>
        Regex.Match(All, pattern) is { Success: true } found
            ? found.Groups[found.Groups.Count > 1 ? 1 : 0].Value
            : throw new DrillException($"the output has no '{pattern}':\n{All}");
}
