using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>The advice of <c>doctor</c> leads to the pages that are installed beside the program.</summary>
public sealed class ManualTests
{
    [Theory]
    [InlineData("Replace the disk. See docs/runbooks/RaftClusterDiskSlow.md.")]
    [InlineData("See docs/runbooks/RaftClusterDiskSlow.md")]
    public void Advice_leads_to_the_runbook_beside_the_program(string advice) =>
        Assert.Equal(
            Path.GetFullPath("docs/runbooks/RaftClusterDiskSlow.md", Repository.Root),
            Assert.Single(Manual.PagesIn(advice, Repository.Root))
        );

    [Fact]
    public void Page_that_is_not_installed_has_no_path() =>
        Assert.Empty(Manual.PagesIn("See docs/runbooks/RaftClusterDiskSlow.md.", AppContext.BaseDirectory));
}
