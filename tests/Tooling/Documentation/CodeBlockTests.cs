namespace RaftCluster.Tests.Documentation;

/// <summary>
/// No example of client code escapes the tests without a reason. <c>ExampleTests</c> checks those in C#, and
/// <c>ShellBlockTests</c> the commands.
/// </summary>
public sealed class CodeBlockTests
{
    /// <summary>Each of these runs all unmarked blocks of its languages on the pages whose paths it names.</summary>
    private static readonly (string File, string[] Languages)[] _runners =
    [
        ("clients/typescript/test/manual.js", ["ts", "js"]),
        ("samples/manual/test.js", ["js"]),
        ("tests/EndToEnd/LanguagesPageTests.cs", ["python", "js", "go"]),
        ("tests/EndToEnd/Applications/ChaosCommandTests.cs", ["python", "diff"]),
    ];

    /// <summary>These are data, or have their own checks. Any other language counts as client code.</summary>
    private static readonly string[] _others =
    [
        .. "csharp sh json yaml ini text mermaid promql haproxy nginx".Split(' '),
        "",
    ];

    [Fact]
    public void Every_example_is_run_or_says_why_not()
    {
        var blocks = Page.WithPackages.SelectMany(page => page.CodeBlocks()).ToList();

        Assert.Contains(blocks, block => block is { Page: "clients/typescript/README.md", Language: "ts" });
        Assert.Empty(
            blocks.Where(Escapes).Select(block => $"{block.Page}: {block.Language} {block.Mark}\n{block.Code}")
        );
    }

    [Theory]
    [InlineData("docs/develop/languages.md", "```go\nx\n```", false)]
    [InlineData("docs/develop/languages.md", "```ruby\nx\n```", true)]
    [InlineData("docs/develop/dotnet.md", "```ts\nx\n```", true)]
    [InlineData("docs/develop/dotnet.md", "- a\n  ```ts\n  x\n  ```", true)]
    [InlineData("docs/develop/dotnet.md", "```ts not run: needs a phone's camera\nx\n```", false)]
    [InlineData("docs/develop/typescript.md", "```ts not run:\nx\n```", true)]
    [InlineData("docs/develop/dotnet.md", "```csharp later\nx\n```", true)]
    public void Block_needs_a_runner_or_a_reason(string path, string text, bool escapes) =>
        Assert.Equal(escapes, Escapes(Assert.Single(new Page(path, text).CodeBlocks())));

    private static bool Escapes(CodeBlock block) =>
        block.Mark.Length > 0
            ? block.Language != "sh" && block.WhyNotRun is not { Length: > 10 }
            : !_others.Contains(block.Language) && !_runners.Any(runner => Runs(runner.File, runner.Languages, block));

    private static bool Runs(string file, string[] languages, CodeBlock block) =>
        languages.Contains(block.Language)
        && File.ReadAllText(Path.Combine(Repository.Root, file)).Split('"', '\'').Contains(block.Page);
}
