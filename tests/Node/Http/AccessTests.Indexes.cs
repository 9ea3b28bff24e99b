namespace RaftCluster.Tests.Node.Http;

/// <content>Indexes, by tokens that are for some rows alone.</content>
public sealed partial class AccessTests
{
    [Fact]
    public async Task Limited_token_learns_nothing_of_other_rows_from_an_index()
    {
        await using var node = await TestNode.LeaderAsync(Asking);
        var admin = Showing(Admin);
        await node.SendAsync("PUT", "/v1/tables/t", $$"""{"columns":[{{IndexedTable.Columns}}]}""", admin);
        await node.SendAsync("PUT", "/v1/tables/t/rows/app/a", """{"s":"x","u":"mine"}""", admin);
        await node.SendAsync("PUT", "/v1/tables/t/rows/web/b", """{"s":"x","u":"other"}""", admin);
        await node.SendAsync("PUT", "/v1/tables/t/indexes/u", """{"columns":["u"],"unique":true}""", admin);
        var failed = await node.SendAsync(
            "PUT",
            "/v1/tables/t/indexes/s",
            """{"columns":["s"],"unique":true}""",
            admin
        );
        var app = Showing(await MakeAsync(node, "app", """{"role":"write","on":["t/app/"]}"""));

        var all = await node.GetAsync("/v1/tables/t/rows?index=u&prefix=app/", app);
        var other = await node.GetAsync("/v1/tables/t/rows?prefix=app/&where=u:eq:other&count=true", app);
        var listed = await node.GetAsync("/v1/tables/t/indexes", app);

        Assert.Equal(403, (await node.GetAsync("/v1/tables/t/rows?index=u", app)).Status);
        Assert.Equal(("app/a", "1"), (Assert.Single(all.Keys()), all["Raft-Scanned"]));
        Assert.Equal((0, "0"), (other.Json.GetProperty("count").GetInt32(), other["Raft-Scanned"]));
        Assert.Contains("web/b", failed.Text, StringComparison.Ordinal);
        Assert.Equal(200, listed.Status);
        Assert.DoesNotContain("web/b", listed.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reader_ensures_what_is_there_and_changes_or_learns_nothing_else()
    {
        const string Columns = $$"""{"columns":[{{IndexedTable.Columns}}]}""";
        const string Unique = """{"indexes":[{"name":"s","columns":["s"],"unique":true}]}""";
        await using var node = await TestNode.LeaderAsync(Asking);
        var admin = Showing(Admin);
        await node.SendAsync("PUT", "/v1/tables/t", Columns, admin);
        await node.SendAsync("PUT", "/v1/tables/t/rows/web/a", """{"s":"x"}""", admin);
        await node.SendAsync("PUT", "/v1/tables/t/rows/web/b", """{"s":"x"}""", admin);
        var app = Showing(await MakeAsync(node, "app", """{"role":"read","on":["t/app/"]}"""));
        var revision = node.Store.Applied.Revision;

        Assert.Equal(200, (await node.SendAsync("POST", "/v1/tables/t/ensure", Columns, app)).Status);
        Assert.Equal(200, (await node.SendAsync("POST", "/v1/tables/t/ensure?dry-run=true", Unique, app)).Status);
        Assert.Equal(403, (await node.SendAsync("POST", "/v1/tables/t/ensure", Unique, app)).Status);
        Assert.Equal(403, (await node.SendAsync("POST", "/v1/tables/u/ensure?dry-run=true", "{}", app)).Status);
        Assert.Equal(revision, node.Store.Applied.Revision);

        await node.SendAsync("POST", "/v1/tables/t/ensure", Unique, admin);
        var failed = await node.SendAsync("POST", "/v1/tables/t/ensure", Unique, app);
        Assert.Equal((409, false), (failed.Status, failed.Text.Contains("web/", StringComparison.Ordinal)));
        Assert.Equal(403, (await node.GetAsync("/v1/tables/t/indexes/s?duplicates=true", app)).Status);
    }
}
