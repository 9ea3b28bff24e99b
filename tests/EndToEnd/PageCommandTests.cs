using RaftCluster.Tests.Documentation;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>
/// Every command that a page shows is typed as it stands there, line by line, and does what its comment says
/// (<see cref="PageShell"/>). All pages share one cluster, which is emptied in between. <c>RAFT_MANUAL</c> names the
/// source tree of an earlier release, whose pages are then typed instead.
/// </summary>
[Long]
public sealed class PageCommandTests : ClusterTests
{
    /// <summary>
    /// A busy machine elects nobody meanwhile, and feeds end soon after the event that was waited for.
    /// </summary>
    private protected override string[] Options => ["--election-timeout", "10s", "--feed-progress", "100ms"];

    [Fact]
    public async Task Commands_of_every_page_do_what_their_comments_say()
    {
        var manual = Environment.GetEnvironmentVariable("RAFT_MANUAL") is { } root ? Page.Of(root) : Page.All;
        var pages = manual.Where(page => page.Blocks().Any(block => block.IsTyped)).ToList();
        Assert.True(pages.Count > 10, $"{pages.Count} pages");
        await TypeAsync(pages, powerShell: null);
    }

    /// <summary>The second case imitates Windows PowerShell 5.1: arguments lose quotes, and files are UTF-16.</summary>
    [Theory]
    [InlineData("")]
    [InlineData(
        "$PSNativeCommandArgumentPassing = 'Legacy'; $OutputEncoding = [Text.Encoding]::ASCII; "
            + "$PSDefaultParameterValues['Out-File:Encoding'] = 'Unicode'"
    )]
    public async Task Readme_and_tutorial_work_in_powershell(string settings)
    {
        var path = Environment.GetEnvironmentVariable("PATH")!.Split(Path.PathSeparator);
        var program = OperatingSystem.IsWindows() ? "pwsh.exe" : "pwsh";
        Assert.SkipUnless(path.Any(directory => File.Exists(Path.Combine(directory, program))), "needs pwsh");

        await TypeAsync([FirstRunAndTutorial()], settings);
    }

    [Fact]
    public Task Tutorial_works_on_the_cluster_of_the_first_run() =>
        TypeAsync([FirstRunAndTutorial()], powerShell: null);

    /// <summary>Both as one page, so that the cluster is not emptied between them.</summary>
    private static Page FirstRunAndTutorial() =>
        new("README.md and the tutorial", Page.Read("README.md").Text + Page.Read("docs/start/tutorial.md").Text);

    private async Task TypeAsync(List<Page> pages, string? powerShell)
    {
        var failed = new List<string>();
        foreach (var page in pages)
        {
            await using var shell = new PageShell(Cluster, powerShell);
            var lines = page.Blocks().Where(block => block.IsTyped).SelectMany(block => block.Lines());
            foreach (var (command, comment, output) in lines)
            {
                if ((await shell.TypeAsync(command, comment) ?? shell.FindMissing(output)) is { } fault)
                {
                    failed.Add($"{page.Path}: {command}\n{fault}");
                }
            }
        }

        Assert.True(failed.Count == 0, string.Join("\n\n", failed));
    }
}
