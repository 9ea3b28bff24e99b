namespace RaftCluster.Tests.Documentation;

/// <summary>The README repeats a few figures, and must not contradict the page that has their method.</summary>
public sealed class ReadmeTests
{
    [Fact]
    public void Figures_are_those_of_the_performance_page()
    {
        var section = Page.Read("README.md").Text.Split("\n## Figures\n")[1].Split("\n## ")[0];
        var rows = new Page("README.md", section).Rows().ToList();
        var measured = Page.Read("docs/reference/performance.md").Rows().Select(Join).ToList();

        Assert.Equal("Case | Clients | Measure | RaftCluster | etcd | ", Join(rows[0]));
        Assert.NotEmpty(rows.Skip(1));
        // A row of the performance page begins with the same cells, except that its unit is in the table's head.
        Assert.All(
            rows.Skip(1).Select(row => Join(row.Where((cell, at) => at != 2 && cell.Length > 0))),
            shown => Assert.Contains(measured, row => row.StartsWith(shown, StringComparison.Ordinal))
        );
    }

    private static string Join(IEnumerable<string> cells) => string.Concat(cells.Select(cell => $"{cell} | "));
}
