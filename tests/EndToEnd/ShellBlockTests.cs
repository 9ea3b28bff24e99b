using RaftCluster.Tests.Documentation;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>No command of a page escapes <see cref="PageCommandTests"/> without a reason.</summary>
public sealed class ShellBlockTests
{
    [Fact]
    public void Commands_that_are_not_run_say_why()
    {
        var blocks = Page.All.SelectMany(page => page.Blocks()).ToList();

        Assert.All(
            blocks.Where(block => !block.IsTyped && block.Runner is null),
            block => Assert.True(block.WhyNotRun is { Length: > 10 }, $"{block.Page}: {block.Mark}")
        );
        // Whatever only asks the cluster can be run.
        Assert.All(
            blocks.Where(block => block.WhyNotRun is not null),
            block =>
                Assert.Contains(
                    block.Lines(),
                    line => !line.Command.StartsWith("curl http://127.0.0.1", StringComparison.Ordinal)
                )
        );
        Assert.All(
            blocks
                .Where(block => block.IsTyped)
                .SelectMany(block => block.Lines().Select(line => (block.Page, line.Command))),
            line => Assert.True(PageShell.Knows(line.Command), $"{line.Page}: {line.Command}")
        );
    }

    [Fact]
    public void Script_that_runs_a_pages_commands_is_part_of_the_whole_check()
    {
        var check = File.ReadAllText(Path.Combine(Repository.Root, ".ci/steps"));

        Assert.All(
            Page.All.SelectMany(page => page.Blocks())
                .Where(block => block.Runner is not (null or nameof(RegionsPageTests))),
            block => Assert.Contains($"skippable {block.Runner}\n", check, StringComparison.Ordinal)
        );
    }
}
