using RaftCluster.Chaos.Drills;
using RaftCluster.Tests.Documentation;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>No command of a page escapes <see cref="PageCommandTests"/> or the drills without a reason.</summary>
public sealed class ShellBlockTests
{
    private const string Drills = "raftcluster-chaos drill";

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
                .Where(block => block.Runner is not (null or nameof(RegionsPageTests) or Drills)),
            block => Assert.Contains($"skippable {block.Runner}\n", check, StringComparison.Ordinal)
        );
        Assert.Contains("skippable chaos drill all ", check, StringComparison.Ordinal);
    }

    /// <summary>A drill fails unless it runs all commands of the sections that it lists.</summary>
    [Fact]
    public void Procedures_are_drilled_or_say_why_not()
    {
        var drilled = Procedure
            .All.SelectMany(procedure => procedure.Sections)
            .Append(Founding.Section)
            .Select(name => Section.Read(Repository.Root, name))
            .ToList();

        Assert.Empty(
            from page in Procedure.Pages
            from section in Section.Of(Repository.Root, page)
            where section.Required.Any() && !drilled.Contains(section)
            select $"no drill follows {section.Name}, and its commands are not marked 'not run:'"
        );
        Assert.Empty(
            from page in Page.All
            from block in page.Blocks()
            where
                block.Runner == Drills
                && !drilled.Exists(section => section.Text.Contains(block.Code, StringComparison.Ordinal))
            select $"no drill follows this block of {page.Path}: {block.Code}"
        );
    }
}
