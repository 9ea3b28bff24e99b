using static Microsoft.Playwright.Assertions;

namespace RaftCluster.Browser;

/// <summary>The console's page of issuers.</summary>
public sealed class IssuerTests
{
    /// <summary>An issuer with one usable key, and one that is skipped.</summary>
    internal const string Definition = """
        {"issuer":"https://id.example","audience":"raft","deny":["eve"],"limits":{"requests":50},
         "rules":[{"role":"write","on":["notes/{sub}/"]},{"when":{"/groups":"ops"},"role":"admin"}],
         "keys":{"keys":[{"kid":"edwards","kty":"OKP"},{"kid":"first","kty":"EC","crv":"P-256",
           "x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}]}}
        """;

    [Fact]
    public async Task Issuer_is_defined_edited_and_deleted()
    {
        await using var stage = await Stage.OpenAsync(nodes: 1);
        var page = stage.Page;
        var definition = page.Locator("#issuer-definition");
        await stage.ShowAsync(stage.Leader, "issuers");
        await page.Locator("#issuer-name").FillAsync("shop");
        await definition.FillAsync(Definition);
        await stage.PressAsync("Define it");
        await stage.SaysAsync("EdDSA is not supported");
        await Expect(page.Locator("tbody")).ToContainTextAsync("notes/{sub}/");

        await stage.PressAsync("Edit: shop");
        await Expect(page.Locator("#issuer-name")).ToHaveValueAsync("shop");
        await definition.FillAsync(
            (await definition.InputValueAsync()).Replace("notes/", "tasks/", StringComparison.Ordinal)
        );
        await stage.PressAsync("Define it");
        await stage.PressAsync("Replace it");
        await Expect(page.Locator("tbody")).ToContainTextAsync("tasks/{sub}/");

        await stage.PressAsync("Delete: shop");
        await stage.PressAsync("Delete it");
        await stage.SaysAsync("Deleted shop.");
        stage.NothingIsWrong();
    }
}
