using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Documentation;

/// <summary>The known issues are one page, on which a reader can search for the kinds that matter to them.</summary>
public sealed partial class KnownIssuesTests
{
    private const string Issues = "docs/known-issues.md";

    [Fact]
    public void Every_bug_has_a_kind()
    {
        var bugs = Page.Read(Issues).Text.Split('\n').Where(line => line.StartsWith("- ", StringComparison.Ordinal));

        Assert.NotEmpty(bugs);
        Assert.All(bugs, bug => Assert.Matches(Bug(), bug));
    }

    [Fact]
    public void Known_issues_are_one_page() =>
        Assert.Equal(
            Issues,
            Assert.Single(Page.All, page => page.Path.EndsWith("/known-issues.md", StringComparison.Ordinal)).Path
        );

    [GeneratedRegex(@"^- \*\*.+?\*\* \((?:data loss|access|wrong result|stall)\)")]
    private static partial Regex Bug();
}
