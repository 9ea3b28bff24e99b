using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Documentation;

/// <summary>
/// Each cell of the table of features and kinds of tables has tests, which <c>crossings.txt</c> names.
/// </summary>
public sealed partial class TablesPageTests
{
    private readonly MatchCollection _entries = Entry()
        .Matches(Page.Read("tests/Tooling/Documentation/crossings.txt").Text);

    [Fact]
    public void Every_cell_has_an_entry_and_every_entry_a_cell()
    {
        var rows = Page.Read("docs/replicate/features.md").Rows().SkipWhile(row => row[0] != "Feature").ToList();

        Assert.NotEmpty(_entries);
        Assert.Equal(
            rows.Skip(1).SelectMany(row => rows[0].Skip(1).Select(kind => $"{row[0]} | {kind}")),
            _entries.Select(entry => entry.Groups["cell"].Value)
        );
    }

    [Fact]
    public void Every_entry_names_tests_that_exist()
    {
        // The console's tests are in another assembly, so the sources are read.
        var tests = Repository
            .Sources("tests")
            .Concat(Repository.Sources("browser"))
            .SelectMany(source =>
                Test()
                    .Matches(source.Text)
                    .Select(test => $"{Path.GetFileName(source.Path).Split('.')[0]}.{test.Groups["name"]}")
            )
            .ToHashSet();

        Assert.All(
            _entries.SelectMany(entry => entry.Groups["test"].Captures),
            test => Assert.Contains(test.Value, tests)
        );
    }

    [GeneratedRegex(@"^(?<cell>[^#\s][^\r\n]*)(?:\r?\n +(?<test>\S+))+", RegexOptions.Multiline)]
    private static partial Regex Entry();

    [GeneratedRegex(@"\[(?:Fact|Theory)\b.*?public (?:async )?(?:void|Task) (?<name>\w+)\(", RegexOptions.Singleline)]
    private static partial Regex Test();
}
