using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

public sealed partial class UndoCommandTests
{
    [Theory]
    [InlineData("--to-time 2999-01-01T00:00:00Z", "is in the future")]
    [InlineData("--to-time 2999-01-01T00:00:00Z --archive backups", "is in the future")]
    [InlineData("--to-revision 1 --identity key.txt", "--identity needs --archive")]
    [InlineData("--to-revision 1 --history h", "--history needs --archive")]
    [InlineData("--to-revision 1 --scratch here", "--scratch needs --archive")]
    [InlineData("--to-revision 5 --until-revision 4", "ends before it begins")]
    [InlineData("--to-revision 5 --until-time 2999-01-01T00:00:00Z", "--until-time is in the future")]
    [InlineData("--to-revision 1 --also-written", "--also-written needs")]
    public async Task Option_that_can_have_no_effect_is_refused(string options, string error)
    {
        var prompt = new Prompt { Endpoints = $"http://127.0.0.1:{FreePorts.Find(1)[0]}" };

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(["undo", "--table", "t", .. options.Split(' ')]));

        Assert.Contains(error, prompt.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Dropped_table_gets_its_indexes_back_and_a_dropped_index_is_named(bool wasInterrupted)
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("i", unique: true, "s");
        await node.RowAsync("a", """{"s":"x"}""");
        var before = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t");
        if (wasInterrupted)
        {
            await node.DefineAsync();
        }

        await UndoAsync(node, before, ExitCodes.Ok);

        Assert.Equal("a", await node.KeysAsync("index=i"));
        Assert.Equal(409, (await node.RowAsync("b", """{"s":"x"}""")).Status);
        before = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t/indexes/i");
        var prompt = await UndoAsync(node, before, ExitCodes.Ok);
        Assert.Contains("the index i is not restored", prompt.Out, StringComparison.Ordinal);
        await UndoAsync(node, before, ExitCodes.Ok, "--with-indexes --yes");
        Assert.Equal("a", await node.KeysAsync("index=i"));
    }

    [Fact]
    public async Task Swap_of_unique_values_is_undone_and_a_real_collision_is_named()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("i", unique: true, "s");
        await node.TransactAsync(Put("a", "x"), Put("b", "y"));
        var before = node.Store.Applied.Revision;
        await node.TransactAsync(Put("a", "y"), Put("b", "x"));

        Assert.Contains("2 rows written", (await UndoAsync(node, before, ExitCodes.Ok)).Out, StringComparison.Ordinal);
        Assert.Equal("a b", await node.KeysAsync("index=i"));

        await node.TransactAsync(Put("a", "z"), Put("new", "x"));
        var prompt = await UndoAsync(node, before, ExitCodes.Rejected);
        Assert.Contains("such as a:", prompt.Error, StringComparison.Ordinal);

        static string Put(string key, string value) => IndexedTable.PutOf(key, $$"""{"s":"{{value}}"}""");
    }

    [Fact]
    public async Task Expiry_that_a_row_has_got_since_is_undone()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"s":"x"}""");
        var before = node.Store.Applied.Revision;
        Assert.Equal(200, (await node.SendAsync("PATCH", "/v1/tables/t/rows/a?ttl=1h")).Status);

        await UndoAsync(node, before, ExitCodes.Ok);

        var row = await node.GetAsync("/v1/tables/t/rows/a");
        Assert.Equal((200, null), (row.Status, row["Raft-Lease"]));
    }

    [Theory]
    [InlineData(
        " --also-written",
        """a={"s":"ok","n":2} b={"s":"later","n":1} c={"s":"ok","n":1} e={"n":9} g={"n":2}"""
    )]
    [InlineData(
        " --overwrite",
        """a={"s":"ok","n":2} b={"s":"ok","n":1} c={"s":"ok","n":1} d={"s":"ok","n":1} e={"n":9}"""
    )]
    public async Task Only_the_mistake_is_reverted_and_later_changes_are_listed(string option, string rows)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        await WriteAsync("abcdeh", """{"s":"ok","n":1}""");
        var before = node.Store.Applied.Revision;
        await WriteAsync("ad", """{"s":"bad","n":1,"extra":1}""");
        await WriteAsync("bfg", """{"s":"bad","n":0}""");
        await WriteAsync("c", null);
        var options = $"--until-revision {node.Store.Applied.Revision} --yes --json{option}";
        await WriteAsync("a", """{"s":"bad","n":2,"extra":1}""");
        await WriteAsync("b", """{"s":"later","n":0}""");
        await WriteAsync("dh", null);
        await WriteAsync("e", """{"n":9}""");
        await WriteAsync("g", """{"n":2}""");

        var code = option is " --overwrite" ? ExitCodes.Ok : ExitCodes.Rejected;

        var result = JsonElement.Parse((await UndoAsync(node, before, code, options)).Lines[0]);

        Assert.Equal(rows, await RowsAsync(node));
        Assert.Equal(
            ["b False", "d True", "g False"],
            from row in result.GetProperty("changedAgain").EnumerateArray()
            select $"{row.GetProperty("key")} {row.GetProperty("deleted")}"
        );
        var done = node.Store.Applied.Revision;
        await UndoAsync(node, before, code, options);
        Assert.Equal(done, node.Store.Applied.Revision);

        Task WriteAsync(string keys, string? json) =>
            Task.WhenAll(
                keys.Select(key => node.SendAsync(json is null ? "DELETE" : "PUT", $"/v1/tables/t/rows/{key}", json))
            );
    }

    [Theory, InlineData("null"), InlineData("""{"a":null}"""), InlineData("[1.10]")]
    public async Task Reverted_value_is_exact_and_a_later_expiry_stays(string value)
    {
        await using var node = await IndexedTable.StartAsync(
            """,{"name":"x","type":"any","nullable":true,"default":7}"""
        );
        await node.RowAsync("a", $$"""{"x":{{value}}}""");
        var (before, rows) = (node.Store.Applied.Revision, await RowsAsync(node));
        await node.RowAsync("a", """{"x":{"b":1}}""");
        var after = node.Store.Applied.Revision;
        await node.SendAsync("PATCH", "/v1/tables/t/rows/a?ttl=1h");

        await UndoAsync(node, before, ExitCodes.Ok, $"--until-revision {after} --also-written --yes");

        Assert.Equal(rows, await RowsAsync(node));
        Assert.NotNull((await node.GetAsync("/v1/tables/t/rows/a"))["Raft-Lease"]);
    }

    [Fact]
    public async Task Busy_row_is_reverted_and_loses_no_write()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"s":"ok","n":0}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", """{"s":"bad","n":0}""");

        var undo = UndoAsync(node, before, ExitCodes.Ok, $"--until-revision {before + 1} --also-written --yes");
        var added = 0;
        for (; !undo.IsCompleted; added++)
        {
            await node.TransactAsync("""{"op":"add","table":"t","key":"a","column":"n","by":1}""");
        }

        await undo;
        Assert.Equal("a", await node.KeysAsync($"where=s:eq:ok&where=n:eq:{added}"));
    }

    [Fact]
    public async Task Preview_names_taken_values_and_subscriptions()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.SendAsync("PUT", "/v1/subscriptions/mail", """{"table":"t"}""");
        await node.IndexAsync("i", unique: true, "n");
        await node.FillAsync("k", 4, static at => $$"""{"n":{{at}}}""");
        var before = node.Store.Applied.Revision;
        await node.FillAsync("k", 4, static at => $$"""{"n":{{(at < 2 ? at - 1 : 5 - at)}}}""");
        await node.RowAsync("other", """{"n":1.0}""");
        var rows = await RowsAsync(node);

        var result = JsonElement.Parse(
            (await UndoAsync(node, before, ExitCodes.Ok, "--overwrite --prefix k --json")).Out
        );

        Assert.Equal(
            ["k0000", "k0001"],
            result.GetProperty("rejected").EnumerateArray().Select(static row => row.GetProperty("key").GetString())
        );
        Assert.Contains("subscription mail", result.GetProperty("notes")[0].GetString(), StringComparison.Ordinal);
        Assert.Equal(rows, await RowsAsync(node));
    }

    [Fact, Long]
    public async Task Rows_of_two_homes_are_imported_and_reverted_at_one_site()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await TestSites.ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","u":"us"}}""", eu, us);
        var before = await ImportAsync(1, "e1", "e2", "u1", "u2", "u3");
        var rows = await RowsAsync(eu);
        var after = await ImportAsync(2, "e1", "e2", "u1", "u2", "u3", "u4");

        await UndoAsync(eu, before, ExitCodes.Ok, $"--until-revision {after} --yes --timeout 2m");

        Assert.Equal(rows, await RowsAsync(us));

        async Task<long> ImportAsync(int n, params string[] keys)
        {
            var csv = "key,value" + string.Concat(keys.Select(key => $"\n{key},{{\"n\":{n}}}"));
            var prompt = new Prompt { Endpoints = eu.Self.Url.AbsoluteUri, Input = csv };
            Assert.True(
                await prompt.RunAsync("import - --format csv --table t --timeout 2m".Split(' ')) == 0,
                prompt.Error
            );
            return eu.Store.Applied.Revision;
        }
    }

    [Theory, Long]
    [InlineData(false), InlineData(true)]
    public async Task More_unique_values_than_a_transaction_holds_come_back(bool namesEnd)
    {
        const int Count = 1_100;
        await using var node = await IndexedTable.StartAsync();
        await node.FillAsync("k", Count, static at => $$"""{"s":"{{at}}","n":{{at}}}""");
        var (before, rows) = (node.Store.Applied.Revision, await RowsAsync(node));
        await node.FillAsync("k", Count, static at => $$"""{"s":"{{at}}","n":{{at - 1}}}""");
        await node.IndexAsync("n", unique: true, "n");
        await node.IndexAsync("s", unique: true, "s");
        await node.FinishAsync();

        await UndoAsync(
            node,
            before,
            ExitCodes.Ok,
            namesEnd ? $"--until-revision {before + 2} --yes" : "--overwrite --yes"
        );

        Assert.Equal(rows, await RowsAsync(node));
    }

    [Fact]
    public async Task Default_is_reverted_expiry_is_named_and_omitted_values_stay()
    {
        const string Table = "/v1/tables/t";
        const string Paid = """{"name":"paid","type":"boolean","default":false}""";
        const string Address = """{"name":"o","type":"object"}""";
        const string Wide = $$"""{"columns":[{{Address}},{"name":"s","type":"string","nullable":true}]}""";
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, Wide);
        await node.WriteAsync("PUT", $"{Table}/rows/a", """{"o":{"x":1},"s":"kept"}""");
        await node.WriteAsync("PUT", $"{Table}/rows/b", """{"o":{}}""");
        await node.WriteAsync("PUT", $"{Table}/rows/c?ttl=1h", """{"o":{}}""");
        await node.WriteAsync("PUT", $"{Table}/columns/paid", """{"type":"boolean","default":true}""");
        var before = node.Store.Applied.Revision;
        await node.WriteAsync("DELETE", $"{Table}/columns/paid");
        await node.WriteAsync("PUT", $"{Table}/columns/paid", """{"type":"boolean","default":false}""");
        await node.WriteAsync(
            "PATCH",
            $"{Table}/rows/a",
            """{"o":{"x":2}}""",
            "Content-Type: application/merge-patch+json"
        );
        await node.WriteAsync("PATCH", $"{Table}/rows/c?ttl=30m");
        var end = node.Store.Applied.Revision;
        await node.RedefineAsync(Table, $$"""{"columns":[{{Address}},{{Paid}}]}""");

        var prompt = await UndoAsync(node, before, ExitCodes.Ok, $"--until-revision {end} --yes");

        await node.WriteAsync("PUT", Table, Wide.Replace(Address, $"{Address},{Paid}", StringComparison.Ordinal));
        Assert.Contains("1 rows keep the expiry", prompt.Out, StringComparison.Ordinal);
        Assert.StartsWith(
            """a={"o":{"x":1},"paid":true,"s":"kept"} b={"o":{},"paid":true,""",
            await RowsAsync(node),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Dropped_table_comes_back_ensured()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("POST", "/v1/tables/t/ensure", """{"columns":[{"name":"s","type":"string"}]}""");
        var before = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t");

        await UndoAsync(node, before, ExitCodes.Ok);

        Assert.True((await node.GetAsync("/v1/tables/t")).Json.GetProperty("ensured").GetBoolean());
    }

    [Fact]
    public async Task Column_is_reverted_alone_and_the_preview_names_split_transactions()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        await node.TransactAsync(Put("a", 1, 50), Put("b", 1, 50), Put("gone", 1, 0));
        var before = node.Store.Applied.Revision;
        await node.TransactAsync(Put("a", 1, 20), Put("b", 1, 80));
        await node.TransactAsync(Put("new", 2, 0), """{"op":"put","key":"log","value":"opened"}""");
        await node.TransactAsync(Put("a", 9, 20), Put("b", 9, 80), Put("new", 9, 0));
        await node.SendAsync("DELETE", "/v1/tables/t/rows/gone");
        var until = $"--until-revision {node.Store.Applied.Revision} --also-written --json";
        await node.TransactAsync(Put("b", 9, 81));

        var whole = JsonElement.Parse((await UndoAsync(node, before, ExitCodes.Ok, until)).Out);
        var one = JsonElement.Parse((await UndoAsync(node, before, ExitCodes.Ok, $"{until} --column fee")).Out);
        await UndoAsync(node, before, ExitCodes.Ok, $"{until} --column fee --yes");

        Assert.Equal("""{"fee":2,"n":1}""", whole.GetProperty("columns").GetRawText());
        Assert.Equal(
            [(before + 1, "t/b (n)"), (before + 2, "kv/log")],
            from split in whole.GetProperty("splitTransactions").EnumerateArray()
            select (split.GetProperty("revision").GetInt64(), split.GetProperty("kept").ToString())
        );
        Assert.Equal(0, one.GetProperty("splitTransactions").GetArrayLength());
        Assert.Equal("""a={"fee":1,"n":20} b={"fee":1,"n":81} new={"fee":2,"n":0}""", await RowsAsync(node));

        static string Put(string key, int fee, int n) => IndexedTable.PutOf(key, $$"""{"fee":{{fee}},"n":{{n}}}""");
    }

    [Fact, Long]
    public async Task Preview_does_not_load_a_large_range_delete_of_another_table()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        foreach (var key in Enumerable.Range(0, 40))
        {
            await node.WriteAsync("PUT", $"/v1/kv/{key}", new string('x', 1_000_000));
        }

        var before = node.Store.Applied.Revision;
        const string Log = """{"op":"put","key":"log","value":"written"}""";
        await node.TransactAsync(IndexedTable.PutOf("a", "{}"), Log);
        await node.SendAsync("DELETE", "/v1/kv?all=true");
        await node.TransactAsync(IndexedTable.PutOf("b", "{}"), Log);

        var preview = (await UndoAsync(node, before, ExitCodes.Ok, $"--until-revision {before + 3} --json")).Out;

        Assert.Contains($"deletes after revision {before + 1} were not checked", preview, StringComparison.Ordinal);
        Assert.Equal(2, JsonElement.Parse(preview).GetProperty("splitTransactions").GetArrayLength());
    }

    [Fact]
    public async Task Column_of_a_row_that_was_inserted_again_gets_the_inserted_value()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"s":"deleted","n":1}""");
        var before = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t/rows/a");
        await node.RowAsync("a", """{"s":"ok","n":1}""");
        await node.RowAsync("a", """{"s":"bad","n":2}""");

        await UndoAsync(node, before, ExitCodes.Ok, $"--until-revision {node.Store.Applied.Revision} --column s --yes");

        Assert.Equal("a", await node.KeysAsync("where=s:eq:ok&where=n:eq:2"));
    }

    [Theory]
    [InlineData("--column typo --overwrite", ExitCodes.Rejected, "bad")]
    [InlineData("--column s", ExitCodes.Rejected, "bad")]
    [InlineData("--column s --overwrite", ExitCodes.Ok, "ok")]
    public async Task Column_without_an_end_point_needs_overwrite(string options, int exitCode, string value)
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"s":"ok","n":1}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", """{"s":"bad","n":2}""");

        await UndoAsync(node, before, exitCode, $"{options} --yes");

        Assert.Equal("a", await node.KeysAsync($"where=s:eq:{value}&where=n:eq:2"));
    }

    [Theory, InlineData("t"), InlineData("kv")]
    public async Task Later_writes_stay_even_if_they_end_as_the_mistake_did(string table)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        var rows = $"/v1/tables/{table}/rows";
        var before = await WriteAsync("a1 b1 c1");
        var end = await WriteAsync("a2 b c2");
        await WriteAsync("a1 a2 b3 b");
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };

        var words = $"undo --table {table} --to-revision {before} --until-revision {end} --also-written --yes";

        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync(words.Split(' ')));

        Assert.Equal("""{"n":2}""", (await node.GetAsync($"{rows}/a")).Text);
        Assert.Equal(404, (await node.GetAsync($"{rows}/b")).Status);
        Assert.Equal("""{"n":1}""", (await node.GetAsync($"{rows}/c")).Text);

        async Task<long> WriteAsync(string steps)
        {
            foreach (var step in steps.Split(' '))
            {
                var value = step is [_, var n] ? $$"""{"n":{{n}}}""" : null;
                await node.SendAsync(value is null ? "DELETE" : "PUT", $"{rows}/{step[0]}", value);
            }

            return node.Store.Applied.Revision;
        }
    }

    [Fact]
    public async Task Concurrent_change_of_the_second_reverted_column_stays()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"s":"ok","n":1}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", """{"s":"bad","n":2}""");
        node.Consensus.BeforeProposal = () => PatchFirstAsync(node, "a", """{"n":3}""");

        await UndoAsync(node, before, ExitCodes.Rejected, $"--until-revision {before + 1} --also-written --yes");

        Assert.Equal("a", await node.KeysAsync("where=s:eq:bad&where=n:eq:3"));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Hidden_values_stay(bool namesEnd)
    {
        const string Shown = """,{"name":"o","type":"any","nullable":true}""";
        const string All = Shown + """,{"name":"h","type":"number"}""";
        await using var node = await IndexedTable.StartAsync(All);
        await node.IndexAsync("i", unique: true, "n");
        await node.FillAsync("k", 3, static at => $$"""{"n":{{at}},"o":{"a":null},"h":7}""");
        var (before, rows) = (node.Store.Applied.Revision, await RowsAsync(node));
        await node.FillAsync("k", 3, static at => $$"""{"n":{{2 - at}},"o":{"b":1},"h":7}""");
        await node.WriteAsync("PATCH", "/v1/tables/t/rows/k0000?ttl=1h");
        await node.WriteAsync("PATCH", "/v1/tables/t/rows/k0001?ttl=1h");
        var option = namesEnd ? $"--until-revision {node.Store.Applied.Revision}" : "--overwrite";
        await node.DefineAsync(Shown);

        var prompt = await UndoAsync(node, before, ExitCodes.Ok, $"{option} --yes");

        await node.DefineAsync(All);
        Assert.Equal(rows, await RowsAsync(node));
        Assert.Contains("to bring h back", prompt.Out, StringComparison.Ordinal);
        Assert.Null((await node.GetAsync("/v1/tables/t/rows/k0000"))["Raft-Lease"]);
        Assert.Null((await node.GetAsync("/v1/tables/t/rows/k0001"))["Raft-Lease"]);
    }

    [Fact]
    public async Task Rows_are_replaced_in_a_table_with_max_bytes()
    {
        const string Shown = """{"maxBytes":4000,"columns":[{"name":"s","type":"string","nullable":true}""";
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/tables/t", Shown + """,{"name":"h","type":"string","nullable":true}]}""");
        var text = new string('x', 2500);
        await node.RowAsync("a", $$"""{"s":"{{text}}"}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", $$"""{"h":"{{text}}"}""");
        await node.RedefineAsync("/v1/tables/t", Shown + "]}");

        var prompt = await UndoAsync(node, before, ExitCodes.Ok, "--overwrite --yes");

        Assert.Contains("1 rows written", prompt.Out, StringComparison.Ordinal);
        Assert.Equal("a", await node.KeysAsync("where=s:gt:x"));
    }

    [Fact, Long]
    public async Task Row_of_the_maximum_size_keeps_its_hidden_values()
    {
        const string Hidden = """,{"name":"h","type":"number","nullable":true}""";
        await using var node = await IndexedTable.StartAsync(Hidden);
        await node.RowAsync("a", $$"""{"n":1,"s":"{{new string('x', (1 << 20) - 50)}}"}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", """{"h":7}""");
        await node.DefineAsync();

        await UndoAsync(node, before, ExitCodes.Ok, "--overwrite --timeout 2m --yes");

        await node.DefineAsync(Hidden);
        Assert.Equal("a", await node.KeysAsync("where=n:eq:1&where=h:eq:7"));
    }

    [Theory, InlineData("n", 1), InlineData("s", 1), InlineData("added", 2), InlineData("u", 0)]
    public async Task Preview_names_old_rows_that_collide_in_a_later_index(string column, int collisions)
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"n":10,"s":"x"}""");
        await node.RowAsync("b", """{"n":1.0e1,"s":"y"}""");
        await node.RowAsync("c", """{"n":1,"s":"x"}""");
        var before = node.Store.Applied.Revision;
        await node.SendAsync("DELETE", "/v1/tables/t/rows?all=true");
        await node.DefineAsync(""",{"name":"added","type":"number","default":1}""");
        await node.IndexAsync("i", unique: true, column);

        var preview = await UndoAsync(node, before, ExitCodes.Ok, "--json");
        var run = await UndoAsync(node, before, collisions > 0 ? ExitCodes.Rejected : ExitCodes.Ok, "--yes");

        var isListed = JsonElement.Parse(preview.Out).TryGetProperty("rejected", out var rejected);
        Assert.Equal(collisions, isListed ? rejected.GetArrayLength() : 0);
        Assert.Contains($"{3 - collisions} rows written", run.Out, StringComparison.Ordinal);
    }

    [Theory, Long, InlineData(""), InlineData(" --yes")]
    public async Task Long_cycle_is_rejected_also_in_the_preview(string words)
    {
        const int rows = 1_001;
        await using var node = await TestNode.LeaderAsync();
        await node.DefineAsync();
        await node.FillAsync("k", rows, static at => $$"""{"n":{{at}}}""");
        var before = node.Store.Applied.Revision;
        await node.FillAsync("k", rows, static at => $$"""{"n":{{(at + 1) % rows}}}""");
        await node.IndexAsync("i", unique: true, "n");
        await node.FinishAsync();
        var after = node.Store.Applied.Revision;
        var code = words.EndsWith("--yes", StringComparison.Ordinal) ? ExitCodes.Rejected : ExitCodes.Ok;

        var prompt = await UndoAsync(node, before, code, $"--until-revision {after}{words}");

        Assert.Contains($"{rows} rows exchange unique values", prompt.Out, StringComparison.Ordinal);
        Assert.Equal(after, node.Store.Applied.Revision);
        await node.SendAsync("DELETE", "/v1/tables/t/indexes/i");
        await UndoAsync(node, before, ExitCodes.Ok, $"--until-revision {after} --yes");
        Assert.Equal("k0000", await node.KeysAsync("where=n:eq:0"));
    }

    /// <summary>A client's write that overtakes the one which the node is about to propose.</summary>
    private static async Task PatchFirstAsync(TestNode node, string key, string json)
    {
        node.Consensus.BeforeProposal = null;
        await node.TransactAsync($$"""{"op":"patch","table":"t","key":"{{key}}","value":{{json}}}""");
    }

    private static async Task<string> RowsAsync(TestNode node) =>
        string.Join(
            ' ',
            from row in (await node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items").EnumerateArray()
            select $"{row.GetProperty("key")}={row.GetProperty("value")}"
        );

    private static async Task<Prompt> UndoAsync(
        TestNode node,
        long revision,
        int exitCode,
        string options = "--overwrite --yes"
    )
    {
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };
        var actual = await prompt.RunAsync($"undo --table t --to-revision {revision} {options}".Split(' '));
        Assert.True(actual == exitCode, $"{actual}: {prompt.Error}");
        return prompt;
    }
}
