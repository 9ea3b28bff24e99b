using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Architecture;

/// <summary>A property passes or fails alike in every run.</summary>
public sealed partial class SeedTests
{
    [Fact]
    public void Every_property_draws_seeded_samples() =>
        Assert.Empty(
            Repository
                .Sources("tests")
                .Where(file => Unseeded().IsMatch(file.Code))
                .Select(file => $"{file.Path} lacks .Seeded()")
        );

    [GeneratedRegex(@"(?<!\.Seeded\(\)\s*)\.Sample(Async)?\((?!\s*.*\.Seeded\(\))")]
    private static partial Regex Unseeded();
}
