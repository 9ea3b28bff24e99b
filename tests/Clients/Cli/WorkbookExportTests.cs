using System.IO.Compression;
using System.Xml.Linq;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl export</c> to a workbook, whose XML is read back.</summary>
public sealed class WorkbookExportTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private TestNode _node = null!;

    private string BookPath => Path.Combine(_folder.FullName, "t.xlsx");

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        await _node.WriteAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"v","type":"any","nullable":true}]}""");
    }

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return _node.DisposeAsync();
    }

    [Fact]
    public async Task Each_value_keeps_its_type_and_digits()
    {
        (string Json, string Cell)[] values =
        [
            ("\"00600\"", "inlineStr:00600"),
            ("\"=1+1\"", "inlineStr:=1+1"),
            ("\" 3/4 <é> \"", "inlineStr: 3/4 <é> "),
            ("\"true\"", "inlineStr:true"),
            // A library that writes these escapes itself would double ours.
            ("\"a\\u001b\\r\\n\\uffff_x0041_\"", "inlineStr:a_x001B__x000D_\n_xFFFF__x005F_x0041_"),
            ("-1.10", "n:-1.1"),
            ("123456789012345", "n:123456789012345"),
            ("1234567890123456", "inlineStr:1234567890123456"),
            ("0.1234567890123456", "inlineStr:0.1234567890123456"),
            ("1e400", "inlineStr:1e400"),
            ("1e-400", "inlineStr:1e-400"),
            ("true", "b:1"),
            ("[1]", "inlineStr:[1]"),
            ("null", "n:"),
        ];
        foreach (var (at, value) in values.Index())
        {
            await _node.WriteAsync("PUT", $"/v1/tables/t/rows/{at:D3}", $$"""{"v":{{value.Json}}}""");
        }

        Assert.Equal(ExitCodes.Ok, await NewPrompt().RunAsync("export", "t", BookPath));

        string[] expected =
        [
            "inlineStr:key|inlineStr:v",
            .. values.Select(static (value, at) => $"inlineStr:{at:D3}|{value.Cell}"),
        ];
        Assert.Equal(expected, ReadRows());
    }

    [Fact]
    public async Task Text_that_no_cell_holds_leaves_no_file()
    {
        await _node.WriteAsync("PUT", "/v1/tables/t/rows/a", $$"""{"v":"{{new string('x', 32_768)}}"}""");
        var prompt = NewPrompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("export", "t", BookPath));

        Assert.Contains("the column 'v' of the row 'a'", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(_folder.GetFiles());
    }

    private Prompt NewPrompt() => new() { Endpoints = _node.Self.Url.AbsoluteUri };

    /// <summary>Each row of the sheet, with the type and the value of each cell.</summary>
    private string[] ReadRows()
    {
        XNamespace main = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
        using var book = ZipFile.OpenRead(BookPath);
        using var sheet = book.GetEntry("xl/worksheets/sheet1.xml")!.Open();
        return
        [
            .. from row in XDocument.Load(sheet).Descendants(main + "row")
            select string.Join('|', row.Elements().Select(cell => $"{cell.Attribute("t")?.Value ?? "n"}:{cell.Value}")),
        ];
    }
}
