using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Documentation;

/// <summary>A link between pages leads somewhere.</summary>
public sealed partial class LinkTests
{
    private static readonly string[] _more =
    [
        "src/Client/README.md",
        "src/Cli/README.md",
        "bench/README.md",
        "chaos/README.md",
        "tests/README.md",
    ];

    [Fact]
    public void Every_link_leads_to_a_file_and_a_heading()
    {
        var broken =
            from page in Page.All.Concat(_more.Select(Page.Read))
            from Match link in Link().Matches(CodeBlock().Replace(page.Text, ""))
            let target = link.Groups["target"].Value
            where !target.Contains("://", StringComparison.Ordinal) && !IsThere(page, target)
            select $"{page.Path}: {target}";

        Assert.Empty(broken);
    }

    [Fact]
    public void The_readme_fits_on_a_screen_or_two_and_leads_to_the_index()
    {
        var readme = Page.Read("README.md");

        Assert.InRange(readme.Text.Count(letter => letter == '\n'), 50, 120);
        Assert.Contains("](docs/README.md)", readme.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_index_leads_to_every_page()
    {
        // Runbooks, decisions and formats are listed by their folders.
        var pages = Page
            .All.Select(page => page.Path.Split('/'))
            .Where(path => path is ["docs", not "README.md"] or ["docs", not "runbooks", _])
            .Select(path => string.Join('/', path[1..]));
        var index = Page.Read("docs/README.md").Text;

        Assert.All(pages, page => Assert.Contains($"]({page})", index, StringComparison.Ordinal));
    }

    [Fact]
    public void Every_page_that_a_message_or_comment_names_exists()
    {
        var named = (
            from source in Repository.Sources()
            from Match address in Address().Matches(source.Text)
            select (source.Path, Page: address.Value)
        ).ToList();

        Assert.Contains(named, name => name.Path.StartsWith("src/", StringComparison.Ordinal));
        Assert.All(named, name => Assert.NotEmpty(Page.Read(name.Page).Text));
    }

    private static bool IsThere(Page page, string target)
    {
        var (path, heading) = target.Split('#', 2) is [var before, var behind] ? (before, behind) : (target, null);
        var file =
            path.Length == 0
                ? Path.Combine(Repository.Root, page.Path)
                : Path.GetFullPath(path, Path.GetDirectoryName(Path.Combine(Repository.Root, page.Path))!);
        return heading is null
            ? File.Exists(file) || Directory.Exists(file)
            : File.Exists(file)
                && Heading()
                    .Matches(CodeBlock().Replace(File.ReadAllText(file), ""))
                    .Any(line => Anchor(line.Groups["text"].Value.Trim()) == heading);
    }

    /// <summary>As GitHub makes an anchor of a heading.</summary>
    private static string Anchor(string heading) =>
        NoLetter().Replace(heading.ToLowerInvariant(), "").Replace(' ', '-');

    [GeneratedRegex(@"\]\((?<target>[^)\s]+)\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"\bdocs/[\w/-]+\.md\b")]
    private static partial Regex Address();

    [GeneratedRegex("^```.*?^```", RegexOptions.Singleline | RegexOptions.Multiline)]
    private static partial Regex CodeBlock();

    [GeneratedRegex("^#+ (?<text>.*)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex NoLetter();
}
