using System.Text.RegularExpressions;
using System.Xml.Linq;
using RaftCluster.Client;
using RaftCluster.Tests.Documentation;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>
/// Each example in C# is a region of a file <c>*Examples.cs</c>, word for word, and a test runs it. Where a test needs
/// its own address or file, the region has <c>/*shown*/real/**/</c>.
/// </summary>
public sealed partial class ExampleTests
{
    private static readonly ILookup<bool, SourceFile> _sources = Repository
        .Sources("tests/Clients")
        .ToLookup(source => source.Path.EndsWith("Examples.cs", StringComparison.Ordinal));

    private static readonly Dictionary<string, string> _compiled = _sources[true]
        .SelectMany(source => Region().Matches(source.Text))
        .ToDictionary(
            region => region.Groups["name"].Value,
            region => Flush(Replaced().Replace(region.Groups["code"].Value, "${shown}"))
        );

    [Fact]
    public void Every_example_of_the_API_documentation_is_compiled()
    {
        var shown = InApi().ToList();

        Assert.NotEmpty(shown);
        Assert.All(shown, example => Assert.Contains(example.Code, _compiled.Values));
    }

    [Fact]
    public void Every_csharp_block_of_the_pages_is_compiled()
    {
        var shown = InPages().ToList();

        Assert.Contains(shown, example => example.Place == "src/Client/README.md");
        Assert.All(shown, example => Assert.Contains(example.Code, _compiled.Values));
    }

    [Fact]
    public void Every_compiled_example_is_shown()
    {
        var shown = InApi().Concat(InPages()).Select(example => example.Code).ToHashSet();

        Assert.All(
            _compiled,
            region => Assert.True(shown.Contains(region.Value), $"no page shows the region '{region.Key}'")
        );
    }

    [Fact]
    public void Every_compiled_example_is_run() =>
        Assert.Empty(
            from source in _sources[true]
            from Match region in Region().Matches(source.Text)
            where !IsRun(source, region)
            select $"no test runs the region '{region.Groups["name"].Value}' of {source.Path}"
        );

    [Theory]
    [InlineData("AddRaftCluster")]
    [InlineData("LockClient.AcquireAsync")]
    [InlineData("Transaction")]
    public void Common_calls_have_an_example(string member) =>
        Assert.Contains(InApi(), example => example.Place.Contains(member, StringComparison.Ordinal));

    private static IEnumerable<(string Place, string Code)> InApi() =>
        from member in XDocument
            .Load(Path.ChangeExtension(typeof(RaftClusterClient).Assembly.Location, ".xml"))
            .Descendants("member")
        // The generator of regular expressions explains each pattern of src/Shared in such elements.
        where !((string)member.Attribute("name")!).StartsWith("M:RaftCluster.Shared.", StringComparison.Ordinal)
        from code in member.Descendants("code")
        select ((string)member.Attribute("name")!, Flush(code.Value));

    private static IEnumerable<(string Place, string Code)> InPages() =>
        from page in Page.WithPackages
        from block in page.CodeBlocks()
        where block is { Language: "csharp", WhyNotRun: null }
        select (page.Path, Flush(block.Code));

    /// <summary>A test must call the method around statements. Other code must use a region's types.</summary>
    private static bool IsRun(SourceFile source, Match region)
    {
        var types = DeclaredType().Matches(region.Value).Select(type => type.Groups["name"].Value).ToList();
        if (types.Count > 0)
        {
            var rest = new SourceFile(source.Path, source.Text.Remove(region.Index, region.Length));
            return types.TrueForAll(type => rest.Names(type) || _sources[false].Any(test => test.Names(type)));
        }

        var method = Method().Matches(source.Text[..region.Index])[^1].Groups["name"].Value;
        var call = new Regex($@"\b{Path.GetFileNameWithoutExtension(source.Path)}\s*\.{method}\b");
        return _sources[false].Any(test => call.IsMatch(test.Code));
    }

    /// <summary>Without the indentation that all lines share, and empty lines around.</summary>
    private static string Flush(string code)
    {
        var lines = code.TrimEnd().Split('\n').SkipWhile(string.IsNullOrWhiteSpace).ToArray();
        var indentation = lines
            .Where(line => line.Trim().Length > 0)
            .Min(line => line.Length - line.TrimStart().Length);
        return string.Join('\n', lines.Select(line => line.Trim().Length == 0 ? "" : line[indentation..].TrimEnd()));
    }

    [GeneratedRegex(@"#region (?<name>\w+)\n(?<code>.*?)\n\s*#endregion", RegexOptions.Singleline)]
    private static partial Regex Region();

    [GeneratedRegex(@"/\*(?<shown>[^*]+)\*/.*?/\*\*/")]
    private static partial Regex Replaced();

    [GeneratedRegex(@"^ *internal .*?\b(?:class|record) (?<name>\w+)", RegexOptions.Multiline)]
    private static partial Regex DeclaredType();

    [GeneratedRegex(@"^    \w+ static .*? (?<name>\w+)\(", RegexOptions.Multiline)]
    private static partial Regex Method();
}
