using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using System.Xml.Linq;
using RaftCluster.Tests.Node.Operations.Metrics;
using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>Values are shown and exported as they are, and times in UTC.</summary>
public sealed class ValueTests
{
    private const string Nested = """{"face":"😀","id":12345678901234567890}""";

    [Fact]
    public async Task Emoji_and_long_numbers_show_in_lists_editor_history_and_CSV()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/t", """{"columns":[{"name":"v","type":"object"}]}""");
        await stage.PutAsync("a", $$"""{"v":{{Nested}} }""", "t");

        await stage.ShowAsync(stage.Leader, "rows/t");
        await Expect(page.Locator("td[data-name=v]")).ToHaveTextAsync(Nested);
        var download = await page.RunAndWaitForDownloadAsync(() => stage.PressAsync("Export CSV"));
        var csv = await File.ReadAllTextAsync(await download.PathAsync(), Stage.Cancellation);
        Assert.Contains("😀", csv, StringComparison.Ordinal);

        await stage.ShowAsync(stage.Leader, "row/t/a");
        await Expect(page.Locator("#value"))
            .ToHaveValueAsync("{\n  \"v\": {\n    \"face\": \"😀\",\n    \"id\": 12345678901234567890\n  }\n}");
        await stage.PressAsync("Show the history");
        await Expect(page.Locator(".history")).ToContainTextAsync("😀");
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Times_are_in_UTC_and_whole_on_a_small_phone_in_another_zone()
    {
        await using var stage = await Stage.OpenAsync(
            nodes: 1,
            new()
            {
                TimezoneId = "Asia/Kathmandu",
                ViewportSize = new() { Width = 320, Height = 640 },
            }
        );
        var page = stage.Page;
        await stage.SendAsync(
            HttpMethod.Put,
            "/v1/tables/t",
            """{"columns":[{"name":"at","type":"string","format":"date-time"}]}"""
        );
        await stage.PutAsync("a", """{"at":"2027-03-01T10:00:00.123456Z"}""", "t");
        var written = JsonElement
            .Parse(await stage.ReadAsync("/v1/tables/t/history/a"))
            .GetProperty("items")[0]
            .GetProperty("at")
            .GetDateTimeOffset()
            .UtcDateTime.ToString("HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);

        await stage.ShowAsync(stage.Leader, "row/t/a");
        await stage.PressAsync("Show the history");
        await Expect(page.Locator(".history time")).ToContainTextAsync(written);
        await stage.ShowAsync(stage.Leader, "changes?table=t");
        await Expect(page.Locator(".events time").First).ToContainTextAsync(written);
        await stage.ShowAsync(stage.Leader, "rows/t");
        Assert.True(await page.Locator("td.time").EvaluateAsync<bool>("cell => cell.scrollWidth <= cell.clientWidth"));
        stage.NothingIsWrong();
    }

    [Fact]
    public async Task Export_for_a_spreadsheet_keeps_text_as_text_in_LibreOffice()
    {
        Assert.SkipUnless(PrometheusTools.Has("soffice"), "needs LibreOffice Calc (Debian: libreoffice-calc)");
        await using var stage = await Stage.OpenAsync(nodes: 1);
        await stage.SendAsync(HttpMethod.Put, "/v1/tables/t", """{"columns":[{"name":"v","type":"any"}]}""");
        (string Json, string Cell)[] values =
        [
            ("\"007\"", "string 007"),
            ("\"1e5\"", "string 1e5"),
            ("\"3/4\"", "string 3/4"),
            ("\"=1+1\"", "string =1+1"),
            ("\"<&>_x0041_\"", "string <&>_x0041_"),
            ("12345678901234567890", "string 12345678901234567890"),
            ("123456789012", "float 123456789012"),
            (Nested, $"string {Nested}"),
        ];
        foreach (var (at, value) in values.Index())
        {
            await stage.PutAsync($"0{at}", $$"""{"v":{{value.Json}} }""", "t");
        }

        await stage.ShowAsync(stage.Leader, "rows/t");
        var download = await stage.Page.RunAndWaitForDownloadAsync(() => stage.PressAsync("Export for a spreadsheet"));

        string[] expected =
        [
            "string key",
            "string v",
            .. values.Index().SelectMany(each => (string[])[$"string 0{each.Index}", each.Item.Cell]),
        ];
        Assert.Equal(expected, await CellsInLibreOfficeAsync(download));
        stage.NothingIsWrong();
    }

    /// <summary>Opens a file with the settings of a new user, and returns the type and the text of each cell.</summary>
    private static async Task<string[]> CellsInLibreOfficeAsync(IDownload download)
    {
        XNamespace office = "urn:oasis:names:tc:opendocument:xmlns:office:1.0";
        var folder = Directory.CreateTempSubdirectory("raft-office-").FullName;
        try
        {
            var file = Path.Combine(folder, download.SuggestedFilename);
            await download.SaveAsAsync(file);
            var profile = $"-env:UserInstallation={new Uri(Path.Combine(folder, "profile")).AbsoluteUri}";
            using var process = Process.Start(
                "soffice",
                [profile, "--headless", "--convert-to", "fods", "--outdir", folder, file]
            );
            await process.WaitForExitAsync(Stage.Cancellation);
            return
            [
                .. XDocument
                    .Load(Path.ChangeExtension(file, "fods"))
                    .Descendants()
                    .Where(cell => cell.Attribute(office + "value-type") is not null)
                    .Select(cell => $"{cell.Attribute(office + "value-type")!.Value} {cell.Value.Trim()}"),
            ];
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
