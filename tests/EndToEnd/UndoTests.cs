using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd;

/// <summary><c>raftctl undo</c> on a node that archives into a folder.</summary>
[Long]
public sealed class UndoTests : ClusterTests, IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private protected override int Count => 1;

    private protected override string[] Options => ["--backup-folder", _folder.Sub("backups"), "--archive-every", "1s"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Prefix_comes_back_and_newer_writes_stay()
    {
        using var client = await ConnectAsync();
        foreach (var key in (string[])["p/changed", "p/gone", "p/é", "other"])
        {
            await client.PutAsync(key, "old"u8.ToArray(), cancellation: Token);
        }

        await client.PutAsync("p/leased", "old"u8.ToArray(), new() { TimeToLive = TimeSpan.FromHours(1) }, Token);
        var before = await NowAsync(client);
        await client.DeletePrefixAsync("p/", cancellation: Token);
        await client.DeleteAsync("other", cancellation: Token);
        await client.PutAsync("p/changed", "new"u8.ToArray(), cancellation: Token);
        await client.PutAsync("p/new", "new"u8.ToArray(), cancellation: Token);

        string[] undo = ["--prefix", "p/", "--to-time", before];
        var shown = await UndoAsync(undo);
        Assert.Equal(
            [2, 1, 1, 1, 0],
            ((string[])["missing", "changed", "newer", "leased", "written"]).Select(name =>
                shown.GetProperty(name).GetInt32()
            )
        );
        Assert.Equal("p/changed=new p/new=new", await RowsAsync(client.ListAsync(new(), cancellation: Token)));

        Assert.Equal(ExitCodes.Rejected, await NewPrompt().RunAsync(["undo", .. undo, "--yes"]));
        Assert.Equal(
            "p/changed=new p/gone=old p/new=new p/é=old",
            await RowsAsync(client.ListAsync(new(), cancellation: Token))
        );
        Assert.Equal(1, (await UndoAsync([.. undo, "--yes", "--overwrite"])).GetProperty("written").GetInt32());
        Assert.Equal("old", (await client.GetAsync("p/changed", cancellation: Token)).Row!.Text);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Dropped_table_comes_back_with_its_columns(bool fromArchive)
    {
        using var client = await ConnectAsync();
        var definition = new TableDefinition { Columns = [new("n", ColumnType.Number)], Key = KeySource.Revision };
        await client.Tables.DefineAsync("orders", definition, cancellation: Token);
        await client.Table("orders").InsertAsync("""{"n":1}"""u8.ToArray(), cancellation: Token);
        var rows = await RowsAsync(client.Table("orders").ListAsync(new(), cancellation: Token));
        string[] undo = ["--table", "orders", "--to-time", await NowAsync(client), "--yes"];
        await client.Tables.DropAsync("orders", cancellation: Token);
        if (fromArchive)
        {
            await client.PutAsync("later", "1"u8.ToArray(), cancellation: Token);
            await client.CompactAsync((await ArchivedStatusAsync(client)).Revision, Token);
            var prompt = NewPrompt();
            Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync(["undo", .. undo]));
            Assert.Contains("--archive", prompt.Error, StringComparison.Ordinal);
            undo = [.. undo, "--archive", _folder.Sub("backups"), "--scratch", _folder.Sub("scratch")];
        }

        Assert.True((await UndoAsync(undo)).GetProperty("wasDropped").GetBoolean());
        Assert.Equal(rows, await RowsAsync(client.Table("orders").ListAsync(new(), cancellation: Token)));
        Assert.Equal("n", (await client.Tables.GetAsync("orders", cancellation: Token))!.Columns!.Value.Single().Name);
        Assert.True(!fromArchive || Directory.GetFileSystemEntries(_folder.Sub("scratch")).Length == 0);
    }

    [Fact]
    public async Task Rows_come_back_into_changed_tables()
    {
        using var client = await ConnectAsync();
        await RunAsync("table create t -c a:any -c b:string", "table create carts");
        await RunAsync("""row put t 1 {"a":"é","b":"y"}""", """row put t 2 {"a":2,"b":"y"}""");
        await RunAsync("""row put t 3 {"a":"x","b":"y"}""", """row put t 4 {"a":"x","b":"y"}""");
        await RunAsync("row put carts gone {}", "row put carts kept {}");
        var before = await NowAsync(client);

        // This table has lost its leader, and with it the conditional put.
        await RunAsync("table drop carts", "table create carts --leaderless", """row put carts kept {"n":1}""");
        var prompt = NewPrompt();
        string[] carts = ["--table", "carts", "--to-time", before, "--yes"];
        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync(["undo", .. carts]));
        Assert.Contains("--archive", prompt.Error, StringComparison.Ordinal);
        await ArchivedStatusAsync(client);
        Assert.Equal(
            ExitCodes.Rejected,
            await prompt.RunAsync(["undo", .. carts, "--archive", _folder.Sub("backups")])
        );
        Assert.Equal("""gone={} kept={"n":1}""", await TableAsync("carts"));

        await RunAsync("table drop t", "table create t -c a:string -c must:number");
        string[] undo = ["undo", "--table", "t", "--to-time", before];
        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync(undo));
        Assert.Contains("required column, must", prompt.Error, StringComparison.Ordinal);

        await RunAsync("table drop t", "table create t -c a:string -c z:number=7");
        await RunAsync("""row put t 3 {"a":"x","z":8}""", """row put t 4 {"a":"new","z":9}""");
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync(undo));
        Assert.All(
            ["dropped since (b)", "added since (z)", "changed since (a)", "1 were changed", "1 are the same"],
            words => Assert.Contains(words, prompt.Out, StringComparison.Ordinal)
        );
        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync([.. undo, "--yes", "--overwrite"]));
        Assert.Contains("1 rows do not fit the table as it is now, such as 2:", prompt.Error, StringComparison.Ordinal);
        Assert.Equal("""1={"a":"é","z":7} 3={"a":"x","z":8} 4={"a":"x","z":9}""", await TableAsync("t"));

        Task<string> TableAsync(string name) => RowsAsync(client.Table(name).ListAsync(new(), cancellation: Token));
    }

    [Fact]
    public async Task Archive_serves_two_moments_and_a_time_that_it_lacks()
    {
        using var client = await ConnectAsync();
        await RunAsync("put p/a right", "put p/b right");
        var before = await NowAsync(client);
        await RunAsync("put p/a wrong");
        var after = await NowAsync(client);
        await RunAsync("put p/b later");
        await ArchivedStatusAsync(client);
        string[] undo = ["--prefix", "p/", "--archive", _folder.Sub("backups"), "--to-time"];

        var preview = await UndoAsync([.. undo, $"{DateTimeOffset.UtcNow.AddSeconds(59):O}"]);
        await UndoAsync([.. undo, before, "--until-time", after, "--yes"]);

        Assert.Equal(2, preview.GetProperty("unchanged").GetInt32());
        Assert.Equal("p/a=right p/b=later", await RowsAsync(client.ListAsync(new(), cancellation: Token)));
    }

    [Fact]
    public async Task Repeated_revocation_does_not_move_the_start_of_a_mistake()
    {
        using var client = await ConnectAsync();
        await RunAsync("token create web --role write", "table create t -c n:number");
        var before = await NowAsync(client);
        await RunAsync("""row put t 1 {"n":1}""", """row put t 1 {"n":2}""");
        var after = await NowAsync(client);
        await RunAsync("token revoke web");
        await ArchivedStatusAsync(client);
        string[] undo = ["--table", "t", "--column", "n", "--archive", _folder.Sub("backups"), "--yes"];

        await UndoAsync([.. undo, "--to-time", before, "--until-time", after]);

        Assert.Equal("""1={"n":1}""", await RowsAsync(client.Table("t").ListAsync(new(), cancellation: Token)));
    }

    [Fact]
    public async Task Shared_table_comes_back_unshared()
    {
        using var client = await ConnectAsync();
        using var http = new HttpClient { BaseAddress = new Uri(Cluster.Endpoints) };
        await PutAsync("/v1/sites/eu", """{"own":true}""");
        await PutAsync("/v1/sites/us", $$"""{"urls":["http://127.0.0.1:{{FreePorts.Find(1)[0]}}"]}""");
        await PutAsync(
            "/v1/tables/t",
            """{"columns":[{"name":"n","type":"number"}],"sites":["eu","us"],"conflicts":"record"}"""
        );
        await PutAsync("/v1/tables/t/rows/1", """{"n":1}""");
        var before = await NowAsync(client);
        await RunAsync("table unshare t --force", "table drop t");

        var result = await UndoAsync(["--table", "t", "--to-time", before, "--yes"]);

        Assert.Equal(1, result.GetProperty("written").GetInt32());
        Assert.Empty((await client.Tables.GetAsync("t", cancellation: Token))!.Sites ?? []);
        var note = Assert.Single(result.GetProperty("notes").EnumerateArray());
        Assert.Contains("table share t", note.GetString(), StringComparison.Ordinal);

        async Task PutAsync(string path, string json)
        {
            using var body = new StringContent(json, null, "application/json");
            using var response = await http.PutAsync(new Uri(path, UriKind.Relative), body, Token);
            Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync(Token));
        }
    }

    private static async Task<string> RowsAsync(IAsyncEnumerable<Row> rows) =>
        string.Join(' ', await rows.Select(row => $"{row.Key}={row.Text}").ToListAsync(Token));

    /// <summary>The time of the last write, by the node's clock. The next write is in a later millisecond.</summary>
    private static async Task<string> NowAsync(RaftClusterClient client)
    {
        var revision = (await ArchivedStatusAsync(client)).Revision;
        var last = await client.Follow(new FeedQuery { From = revision }).FirstAsync(Token);
        await Eventually.HoldsAsync("time passes", () => DateTimeOffset.UtcNow > last.At.AddMilliseconds(50));
        return $"{last.At:O}";
    }

    private static async Task<ClusterStatus> ArchivedStatusAsync(RaftClusterClient client)
    {
        ClusterStatus status = null!;
        await Eventually.HoldsAsync(
            "the archive has all revisions",
            async () => (status = await client.GetStatusAsync(Token)).Backup?.ArchivedRevision == status.Revision
        );
        return status;
    }

    private async Task<RaftClusterClient> ConnectAsync()
    {
        await Cluster.LeaderAsync();
        var client = new RaftClusterClient(new Uri(Cluster.Endpoints));
        await ArchivedStatusAsync(client);
        return client;
    }

    private Prompt NewPrompt() => new() { Endpoints = Cluster.Endpoints, Clock = TimeProvider.System };

    private async Task RunAsync(params string[] commands)
    {
        foreach (var command in commands)
        {
            var prompt = NewPrompt();
            Assert.True(await prompt.RunAsync(command.Split(' ')) == ExitCodes.Ok, $"{command}: {prompt.Error}");
        }
    }

    private async Task<JsonElement> UndoAsync(string[] words)
    {
        var prompt = NewPrompt();
        Assert.True(await prompt.RunAsync(["undo", "--json", .. words]) == ExitCodes.Ok, prompt.Error);
        return JsonElement.Parse(prompt.Out);
    }
}
