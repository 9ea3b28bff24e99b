using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Documentation;

/// <summary>The known issues are spread over several pages, and the first one must hide none of them.</summary>
public sealed partial class KnownIssuesTests
{
    private static readonly string[] _kinds = ["data loss", "access", "wrong result", "stall"];

    [Fact]
    public void First_page_links_and_counts_every_bug()
    {
        var listed =
            from page in Page.All
            where page.Path.EndsWith("/known-issues.md", StringComparison.Ordinal)
            from section in page.Text.Split("\n## ").Skip(1)
            let kinds = Bug().Matches(section).Select(bug => bug.Groups["kind"].Value).ToList()
            where kinds.Count > 0
            select Describe(
                section[..section.IndexOf('\n', StringComparison.Ordinal)],
                kinds.Count,
                _kinds.Select(kind => kinds.Count(other => other == kind))
            );
        var counted =
            from row in Page.Read("docs/known-issues.md").Rows().Skip(1)
            let counts = row[2..].Select(cell => int.Parse(cell, CultureInfo.InvariantCulture)).ToList()
            select Describe(row[0].Split('[', ']')[1], counts.Sum(), counts);

        Assert.NotEmpty(listed);
        Assert.Equal(listed.Order(StringComparer.Ordinal), counted.Order(StringComparer.Ordinal));
    }

    // The total reveals an entry whose kind is missing or misspelled.
    private static string Describe(string section, int total, IEnumerable<int> counts) =>
        $"{section}: {total} = {string.Join(" + ", counts)}";

    [GeneratedRegex(@"^- \*\*.*?\*\*(?: \((?<kind>[a-z ]+)\))?", RegexOptions.Multiline)]
    private static partial Regex Bug();
}
