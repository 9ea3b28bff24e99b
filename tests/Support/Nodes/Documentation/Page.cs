using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Documentation;

/// <summary>A page of the documentation.</summary>
/// <param name="Path">From the root of the working copy.</param>
/// <param name="Text">All of it.</param>
internal sealed partial record Page(string Path, string Text)
{
    private static readonly string[] _topPages = ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md"];

    /// <summary>The README, the pages beside it, and everything under <c>docs</c>.</summary>
    public static IReadOnlyList<Page> All { get; } = Of(Repository.Root);

    /// <summary>Those, and the README of each package.</summary>
    public static IEnumerable<Page> WithPackages =>
        All.Concat(
                from project in Repository.Projects()
                let folder = System.IO.Path.GetRelativePath(Repository.Root, project.DirectoryName!).Replace('\\', '/')
                where folder.StartsWith("src/", StringComparison.Ordinal)
                where File.Exists(System.IO.Path.Combine(Repository.Root, folder, "README.md"))
                select Read($"{folder}/README.md")
            )
            .Append(Read("clients/typescript/README.md"));

    /// <summary>The pages of a source tree, which may be that of an earlier release.</summary>
    public static List<Page> Of(string root) =>
        [
            .. from file in _topPages
                .Select(name => System.IO.Path.Combine(root, name))
                .Where(File.Exists)
                .Concat(
                    Directory
                        .EnumerateFiles(System.IO.Path.Combine(root, "docs"), "*.md", SearchOption.AllDirectories)
                        .Order(StringComparer.Ordinal)
                )
            select new Page(System.IO.Path.GetRelativePath(root, file).Replace('\\', '/'), File.ReadAllText(file)),
        ];

    /// <summary>Reads one.</summary>
    public static Page Read(string path) => new(path, File.ReadAllText(System.IO.Path.Combine(Repository.Root, path)));

    /// <summary>Its shell blocks.</summary>
    public IEnumerable<ShellBlock> Blocks() =>
        from Match block in Block().Matches(Text)
        select new ShellBlock(Path, block.Groups["mark"].Value.Trim(), block.Groups["code"].Value);

    /// <summary>Its blocks in any language, also the indented ones.</summary>
    public IEnumerable<CodeBlock> CodeBlocks() =>
        from Match block in AnyBlock().Matches(Text)
        select new CodeBlock(
            Path,
            block.Groups["language"].Value,
            block.Groups["mark"].Value.Trim(),
            block.Groups["code"].Value
        );

    /// <summary>The cells of each row of its tables, without those of the heads.</summary>
    public IEnumerable<string[]> Rows() =>
        from line in Text.Split('\n')
        where line.StartsWith("| ", StringComparison.Ordinal)
        select Cell().Split(line.Trim().Trim('|')).Select(cell => cell.Trim()).ToArray();

    [GeneratedRegex(@"^```sh(?<mark>[^\n]*)\n(?<code>.*?)^```", RegexOptions.Singleline | RegexOptions.Multiline)]
    private static partial Regex Block();

    [GeneratedRegex(
        @"^ *```(?<language>\w*)(?<mark>[^\n]*)\n(?<code>.*?)^ *```",
        RegexOptions.Singleline | RegexOptions.Multiline
    )]
    private static partial Regex AnyBlock();

    [GeneratedRegex(@"(?<!\\)\|")]
    private static partial Regex Cell();
}

/// <summary>Code that a page shows.</summary>
/// <param name="Page">The page.</param>
/// <param name="Language">The first word behind the backticks.</param>
/// <param name="Mark">Everything behind that.</param>
/// <param name="Code">The code.</param>
internal sealed record CodeBlock(string Page, string Language, string Mark, string Code)
{
    /// <summary>Why no test can run it, as in <c>```csharp not run: needs an app host</c>; otherwise null.</summary>
    public string? WhyNotRun => Mark.Split(':', 2) is ["not run", var reason] ? reason.Trim() : null;
}

/// <summary>Commands that a page shows.</summary>
/// <param name="Page">The page.</param>
/// <param name="Mark">Everything behind the block's language.</param>
/// <param name="Code">The commands.</param>
internal sealed record ShellBlock(string Page, string Mark, string Code)
{
    /// <summary>Whether the commands have no mark, and so are typed at the tests' shared cluster.</summary>
    public bool IsTyped => Mark.Length == 0;

    /// <summary>Why no test can run them, as in <c>```sh not run: needs systemd</c>; otherwise null.</summary>
    public string? WhyNotRun => After("not run:");

    /// <summary>The script that runs them, as in <c>```sh run by: .ci/containers</c>; otherwise null.</summary>
    public string? Runner => After("run by:");

    /// <summary>Each command, the comment behind it, and the lines with <c>#&gt;</c> below it.</summary>
    public IEnumerable<(string Command, string Comment, string[] Output)> Lines() =>
        from line in Code.Replace("\\\n", " ", StringComparison.Ordinal)
            // A command also continues after a pipe, and after a comma in its JSON.
            .Replace(" |\n ", " |\r ", StringComparison.Ordinal)
            .Replace("],\n ", "],\r ", StringComparison.Ordinal)
            .Replace("},\n ", "},\r ", StringComparison.Ordinal)
            .Replace("\n#> ", "\0", StringComparison.Ordinal)
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
        let shown = line.Replace('\r', '\n').Split('\0')
        let parts = shown[0].Split(" # ", 2)
        select (parts[0].Trim(), parts.Length > 1 ? parts[1].Trim() : "", shown[1..]);

    private string? After(string prefix) =>
        Mark.StartsWith(prefix, StringComparison.Ordinal) ? Mark[prefix.Length..].Trim() : null;
}
