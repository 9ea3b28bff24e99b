using System.Text.RegularExpressions;

namespace RaftCluster.Chaos.Drills;

/// <summary>The text of the manual from one heading to the next, of any level.</summary>
/// <param name="Name">The page, relative to <c>docs/operate</c>, and the anchor: <c>members.md#clones</c>.</param>
/// <param name="Text">The Markdown.</param>
internal sealed partial record Section(string Name, string Text)
{
    /// <summary>Its shell blocks, each with the text behind <c>```sh</c>.</summary>
    public IEnumerable<(string Mark, List<ShellCommand> Commands)> Blocks =>
        from Match block in Block().Matches(Text)
        select (block.Groups["mark"].Value.Trim(), Parse(block.Groups["code"].Value));

    /// <summary>The commands that a procedure must run if it lists this section.</summary>
    public IEnumerable<ShellCommand> Required =>
        Blocks
            .Where(block => !block.Mark.StartsWith("not run:", StringComparison.Ordinal))
            .SelectMany(block => block.Commands);

    /// <summary>Finds a command by its first words: in the blocks, or else between backticks in the text.</summary>
    /// <param name="start">Its first words.</param>
    /// <param name="skip">How many commands with these words precede it.</param>
    public ShellCommand this[string start, int skip = 0] =>
        Blocks
            .SelectMany(block => block.Commands)
            .Concat(Inline().Matches(Prose).Select(code => new ShellCommand(code.Groups[1].Value)))
            .Where(command => command.Text.StartsWith(start, StringComparison.Ordinal))
            .ElementAtOrDefault(skip)
        ?? throw new DrillException($"{Name} has no command '{start} …'");

    private string Prose => Spaces().Replace(AnyBlock().Replace(Text, ""), " ");

    /// <summary>Reads the sections of a page.</summary>
    /// <param name="root">The source tree.</param>
    /// <param name="page">The page, relative to <c>docs/operate</c>.</param>
    public static IEnumerable<Section> Of(string root, string page) =>
        from Match section in Whole().Matches(File.ReadAllText(Path.Combine(root, "docs/operate", page)))
        let anchor = Punctuation().Replace(section.Groups["title"].Value.ToLowerInvariant(), "").Replace(' ', '-')
        select new Section($"{page}#{anchor}", section.Value);

    public static Section Read(string root, string name) =>
        Of(root, name.Split('#')[0]).FirstOrDefault(section => section.Name == name)
        ?? throw new DrillException($"the manual has no section {name}");

    /// <summary>Ties a step to the text that asks for it, such as an option.</summary>
    /// <returns>Those words.</returns>
    public string Says(string words) =>
        Prose.Contains(words, StringComparison.Ordinal)
            ? words
            : throw new DrillException($"{Name} does not say '{words}'");

    private List<ShellCommand> Parse(string code) =>
        [
            .. Continuation()
                .Replace(code, " ")
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Where(line => !line.StartsWith('#'))
                .Select((line, at) => ShellCommand.OfLine(line, $"{Name}, line {at + 1} of its block: {line}")),
        ];

    [GeneratedRegex(
        @"^#+ (?<title>[^\n]+)\n(?:```.*?^```|.)*?(?=^#+ |\z)",
        RegexOptions.Singleline | RegexOptions.Multiline
    )]
    private static partial Regex Whole();

    [GeneratedRegex(@"^```sh(?<mark>[^\n]*)\n(?<code>.*?)^```", RegexOptions.Singleline | RegexOptions.Multiline)]
    private static partial Regex Block();

    [GeneratedRegex("^```.*?^```", RegexOptions.Singleline | RegexOptions.Multiline)]
    private static partial Regex AnyBlock();

    [GeneratedRegex(@"(?: *\\|(?<=&&|\|))\n *")]
    private static partial Regex Continuation();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Inline();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();

    [GeneratedRegex(@"\s+")]
    private static partial Regex Spaces();
}
