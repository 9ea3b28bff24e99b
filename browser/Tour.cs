namespace RaftCluster.Browser;

/// <summary>A view, what shows that it is ready, and a button that is pressed to see all of it.</summary>
internal sealed record View(string Name, string Address, string Ready, string? Button = null);

/// <summary>Every view with something to show. A new page gets a line here, and so its pictures and checks.</summary>
internal static class Tour
{
    public static IReadOnlyList<View> Views { get; } =
    [
        new("overview", "overview", ".node.leader"),
        new("tables", "tables", "tbody td"),
        new("new-table", "table", ".column", "Add a column"),
        new("definition", "table/users", "#indexes tbody td"),
        new("definition-leaderless", "table/carts", ".kinds"),
        new("folders", "rows/kv", "table.rows"),
        new("columns", "rows/users", "table.rows"),
        new("leaderless", "rows/carts", "#copies tbody td", "Show the replicas"),
        new("history", "row/kv/config%2Fweb", ".history li:nth-child(3)", "Show the history"),
        new("new-row", "new/users", ".verdict.good"),
        new("conflicts", "conflicts", ".picks", "Merge by hand"),
        new("changes", "changes?from=1&table=users", ".events > li"),
        new("subscriptions", "subscriptions", "tbody td"),
        new("subscription", "subscription/mails", ".verdict.good"),
        new("locks", "locks", "tbody td"),
        new("lock", "lock/jobs%2Fnightly", "tbody td"),
        new("leases", "leases", "tbody td"),
        new("members", "members", "tbody td"),
        new("sites", "sites", "tbody td"),
        new("issuers", "issuers", "tbody td"),
        new("tokens", "tokens", "tbody td"),
        new("backups", "backups", "tbody td"),
        new("memory", "memory", "tbody td"),
        new("top", "top", "#busiest :is(td, .empty)"),
        new("log", "log", ".log li"),
    ];

    public static async Task ShowAsync(Stage stage, View view)
    {
        await stage.ShowAsync(stage.Nodes[^1], view.Address);
        await Assertions.Expect(stage.Page.Locator("#where")).ToContainTextAsync($"{stage.Nodes[^1].Id}, ");
        if (view.Button is not null)
        {
            await stage.PressAsync(view.Button);
        }

        await Assertions.Expect(stage.Page.Locator(view.Ready).First).ToBeVisibleAsync();
    }

    public static async Task FillAsync(Stage stage, bool withSites = true)
    {
        (string Path, string Body)[] puts =
        [
            ("kv/greeting", "hello"),
            ("kv/config/mail", """{"port":25}"""),
            ("kv/config/web", "{\n  \"port\": 80,\n  \"tls\": false\n}"),
            ("kv/config/web", "{\n  \"port\": 443,\n  \"tls\": true\n}"),
            ("kv/config/web", "{\n  \"port\": 443,\n  \"tls\": true,\n  \"hosts\": [\"example.org\"]\n}"),
            ("kv/services/web/1?ttl=10m", "10.0.0.7:80"),
            ("kv/maintenance?ttl=2h", "until noon"),
            (
                "tables/users",
                """
                {"columns":[{"name":"name","type":"string"},{"name":"email","type":"string","nullable":true},
                {"name":"logins","type":"number","default":0},{"name":"admin","type":"boolean","default":false},
                {"name":"teams","type":"array","default":[]}],"maxRows":10000}
                """
            ),
            ("tables/users/indexes/email", """{"columns":["email"],"unique":true}"""),
            ("tables/users/rows/ada", """{"name":"Ada","email":"ada@example.org","logins":7,"admin":true}"""),
            ("tables/users/rows/barbara", """{"name":"Barbara","logins":1024,"teams":["storage","oncall"]}"""),
            ("tables/users/rows/edsger", """{"name":"Edsger","email":"ewd@example.org","logins":68}"""),
            ("tables/users/rows/grace", """{"name":"Grace","email":"grace@example.org","teams":["tools"]}"""),
            ("tables/users/rows/guests%2F1", """{"name":"Guest"}"""),
            ("tables/carts", """{"leaderless":{},"conflicts":"record"}"""),
            ("tables/carts/rows/ada", """{"customer":"Ada","items":["tea"],"express":false}"""),
            ("tables/carts/rows/ada", """{"customer":"Ada","items":["tea","jam"],"express":true,"coupon":"TEA10"}"""),
            ("locks/jobs/nightly?owner=worker-2&ttl=1h&guard=reports/", ""),
            ("tokens/web", """{"role":"write","on":["kv/web/","users"],"limits":{"requests":200}}"""),
            ("tokens/prometheus", """{"role":"monitor"}"""),
            ("issuers/shop", IssuerTests.Definition),
            ("subscriptions/mails", """{"table":"users"}"""),
        ];
        (string Path, string Body)[] sites =
        [
            ("sites/eu", """{"own":true}"""),
            // The link points back at this cluster, so it waits.
            ("sites/us", $$"""{"urls":["{{stage.Leader.Url}}"]}"""),
            ("tables/orders", """{"sites":["eu","us"]}"""),
        ];
        foreach (var (path, body) in puts.Concat(withSites ? sites : []))
        {
            await stage.SendAsync(HttpMethod.Put, $"/v1/{path}", body);
        }
    }
}
