using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Architecture;

/// <summary>Tests have short names, and pages name only tests that exist.</summary>
public sealed partial class NamedTests
{
    [Fact]
    public void Every_test_that_a_page_names_exists()
    {
        var tests = (
            from source in Repository.Sources("tests")
            from type in source.Text.Split("\npublic ")
            let name = TestClass().Match(type).Groups["name"]
            from method in PublicMethod().Matches(type)
            select $"{name}.{method.Groups["name"]}"
        ).ToHashSet();
        var named = Directory
            .EnumerateFiles(Path.Combine(Repository.Root, "docs"), "*.md", SearchOption.AllDirectories)
            .Append(Path.Combine(Repository.Root, "tests", "README.md"))
            .SelectMany(page =>
                Name()
                    .Matches(File.ReadAllText(page))
                    .Select(name => (Path.GetFileName(page), name.Groups["name"].Value))
            )
            .ToList();

        Assert.Contains(named, test => test.Item1 == "README.md");
        Assert.All(named, test => Assert.Contains(test.Value, tests));
    }

    [Fact]
    public void Every_test_that_starts_early_exists()
    {
        var classes = Repository
            .Sources("tests")
            .Where(source => source.Path.EndsWith("Tests.cs", StringComparison.Ordinal))
            .Select(source => $"{Layers.NamespaceOf(source)}.{Path.GetFileName(source.Path)}")
            .ToList();

        Assert.All(
            LongestFirst.Slow,
            slow =>
                Assert.Contains(
                    classes,
                    name => name.StartsWith($"RaftCluster.Tests.{slow}.", StringComparison.Ordinal)
                )
        );
    }

    [Fact]
    public void Test_name_has_at_most_70_characters() =>
        Assert.Empty(
            from source in Repository.Sources("tests").Concat(Repository.Sources("browser"))
            from method in PublicMethod().Matches(source.Text)
            where method.Groups["name"].Length > 70
            select $"{source.Path}: {method.Groups["name"]}"
        );

    [GeneratedRegex(@"public (?:async )?(?:void|Task|ValueTask)\s+(?<name>\w+)\(")]
    private static partial Regex PublicMethod();

    [GeneratedRegex(@"class (?<name>\w+)")]
    private static partial Regex TestClass();

    [GeneratedRegex(@"`(?<name>\w+Tests\.\w+)`")]
    private static partial Regex Name();
}
