using System.Text.Json.Serialization;
using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

public sealed partial class TableTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task A_definition_is_written_as_the_contract_says()
    {
        using var client = _script.Json(201, """{"revision":3,"version":1}""", ("ETag", "\"3\"")).Client(_time);

        var result = await client.Tables.DefineAsync(
            "users",
            new TableDefinition
            {
                Columns =
                [
                    new Column("name", ColumnType.Text),
                    new Column("tags", ColumnType.Array).OrNull(),
                    new Column("since", ColumnType.Text).WithDefault("\"now\""),
                ],
                Key = KeySource.Revision,
            },
            new() { When = Precondition.Absent },
            Cancellation
        );

        Assert.Equal(new DefineResult.Defined(3, Created: true), result);
        var asked = Assert.Single(_script.Requests);
        Assert.Equal(
            ("PUT", "/v1/tables/users", "application/json", "*"),
            (asked.Method, asked.Target, asked.ContentType, asked.Header("If-None-Match"))
        );
        Assert.Equal(
            """{"columns":[{"name":"name","type":"string","nullable":false},{"name":"tags","type":"array","nullable":true},{"name":"since","type":"string","nullable":false,"default":"now"}],"key":"revision"}""",
            asked.Body
        );
    }

    [Fact]
    public async Task A_definition_is_read_back_and_its_absence_is_null()
    {
        using var client = _script
            .Json(
                200,
                """{"columns":[{"name":"n","type":"number","nullable":true,"default":0}],"key":"given"}""",
                ("ETag", "\"5\"")
            )
            .Problem(404, "absent", "not-applied", retryable: false)
            .Json(200, """{"revision":9,"items":[{"name":"kv","builtIn":true},{"name":"users","columns":[]}]}""")
            .Client(_time);

        var definition = await client.Tables.GetAsync("users", cancellation: Cancellation);
        Assert.Equal(("users", 5L, KeySource.Given), (definition!.Name, definition.Revision, definition.Key!.Value));
        var column = Assert.Single(definition.Columns!.Value);
        Assert.Equal(
            ("n", ColumnType.Number, true, "0"),
            (column.Name, column.Type, column.Nullable, column.Default!.Value.GetRawText())
        );
        Assert.Null(await client.Tables.GetAsync("nobody", cancellation: Cancellation));
        Assert.Equal(
            ["kv", "users"],
            (await client.Tables.ListAsync(cancellation: Cancellation)).Select(table => table.Name!)
        );
    }

    [Fact]
    public async Task Definition_that_was_read_can_be_put_with_another_quota()
    {
        using var client = _script
            .Json(
                200,
                """{"name":"kv","builtIn":true,"key":"given","maxRows":1,"rows":1,"bytes":3,"revision":2,"created":2,"version":1}"""
            )
            .Json(200, """{"revision":5,"version":2}""", ("ETag", "\"5\""))
            .Client(_time);

        var kv = await client.Tables.GetAsync("kv", cancellation: Cancellation);
        Assert.Equal((1L, 1L, 3L, 2L), (kv!.MaxRows, kv.Rows, kv.Bytes, kv.Revision));
        await client.Tables.DefineAsync(
            "kv",
            kv with
            {
                MaxRows = 9,
            },
            new() { When = Precondition.AtRevision(kv.Revision!.Value) },
            Cancellation
        );

        Assert.Equal("""{"maxRows":9}""", _script.Requests[1].Body);
    }

    [Fact]
    public async Task Restarted_older_service_keeps_the_newer_ones_columns_and_values()
    {
        await using var node = await TestNode.LeaderAsync();
        using var client = new RaftClusterClient(node.Self.Url);
        var (name, logins) = (new Column("name", ColumnType.Text), new Column("logins", ColumnType.Number));
        var older = new TableDefinition { Columns = [name, logins] };
        var newer = new TableDefinition
        {
            Columns = [name.OrNull(), logins.WithDefault("0"), new Column("sku", ColumnType.Text).OrNull()],
        };
        Assert.True(
            Assert
                .IsType<DefineResult.Defined>(
                    await client.Tables.DefineAsync("users", older, cancellation: Cancellation)
                )
                .Created
        );
        var changed = Assert.IsType<DefineResult.Defined>(
            await client.Tables.DefineAsync("users", newer, cancellation: Cancellation)
        );
        _ = await client
            .Table("users")
            .PutAsync("1", """{"name":"Ada","sku":"M-1"}"""u8.ToArray(), cancellation: Cancellation);

        var again = await client.Tables.DefineAsync("users", older, cancellation: Cancellation);
        var users = client.Table("users", Json.Default.User);
        _ = await users.PatchAsync("1", p => p.Set(x => x.Name, "Ada L."), cancellation: Cancellation);
        _ = await users.UpdateAsync("1", user => user! with { Logins = 2 }, cancellationToken: Cancellation);

        // Nothing was missing, so nothing was written.
        Assert.Equal(changed with { Created = false }, again);
        Assert.Equal(
            """{"name":"Ada L.","logins":2,"sku":"M-1"}""",
            (await client.Table("users").GetAsync("1", cancellation: Cancellation)).Row!.Text
        );

        // Only a caller that names the revision drops a column.
        var read = (await client.Tables.GetAsync("users", cancellation: Cancellation))!;
        var narrower = read with { Columns = [.. read.Columns!.Value.Where(column => column.Name != "sku")] };
        var blind = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.Tables.ReplaceAsync("users", narrower, cancellation: Cancellation)
        );
        var unchanged = new WriteOptions { When = Precondition.AtRevision(read.Revision!.Value) };
        _ = await client.Tables.DefineAsync("users", narrower, unchanged, Cancellation);

        // A build that still has the column does not bring it back.
        var reviving = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.Tables.EnsureAsync("users", newer, Cancellation)
        );
        Assert.Equal(("table-conflict", "table-conflict"), (blind.Code, reviving.Code));
        Assert.Equal(
            ["name", "logins"],
            (await client.Tables.GetAsync("users", cancellation: Cancellation))!.Columns!.Value.Select(column =>
                column.Name
            )
        );
    }

    [Theory]
    [InlineData("""{"columns":[{"name":"a","type":"string"}]}""", null)]
    [InlineData(
        """{"columns":[{"name":"b","type":"any","nullable":true,"default":2},{"name":"a","type":"string"}],"maxRows":5}""",
        """{"name":"t","columns":[{"name":"a","type":"string","nullable":false},{"name":"b","type":"any","nullable":true,"default":2}],"key":"given","maxRows":5}"""
    )]
    [InlineData(
        """{"columns":[{"name":"b","type":"number","default":2},{"name":"c","type":"object","nullable":true}],"maxRows":5}""",
        """{"name":"t","columns":[{"name":"a","type":"string","nullable":false},{"name":"b","type":"number","nullable":true,"default":1},{"name":"c","type":"object","nullable":true}],"key":"given","maxRows":9}"""
    )]
    [InlineData(
        """{"columns":[{"name":"a","type":"number"},{"name":"b","type":"number"}],"key":"revision"}""",
        """{"name":"t","columns":[{"name":"a","type":"number","nullable":false},{"name":"b","type":"number","nullable":true,"default":1}],"key":"revision","maxRows":9}"""
    )]
    public void Definition_adds_columns_and_changes_defaults_only_when_it_has_all(string wanted, string? merged)
    {
        const string found =
            """{"name":"t","columns":[{"name":"a","type":"string","nullable":false},{"name":"b","type":"number","nullable":true,"default":1}],"key":"given","maxRows":9}""";

        Assert.Equal(
            merged,
            DefinitionMerge
                .Of(
                    DefinitionMerge.Read(System.Text.Encoding.UTF8.GetBytes(found))!,
                    DefinitionMerge.Read(System.Text.Encoding.UTF8.GetBytes(wanted))!,
                    onlyAdds: false
                )
                ?.ToJsonString()
        );
    }

    [Fact]
    public async Task A_definition_that_rows_contradict_is_rejected_with_the_nodes_words()
    {
        using var client = _script
            .Json(200, """{"key":"revision"}""", ("ETag", "\"5\""))
            .Problem(409, "table-conflict", "not-applied", retryable: false)
            .Json(200, """{"key":"revision"}""", ("ETag", "\"5\""))
            .Problem(412, "precondition-failed", "not-applied", retryable: false, ("ETag", "\"5\""))
            .Json(200, """{"revision":9,"deleted":true}""")
            .Problem(404, "absent", "not-applied", retryable: false)
            .Client(_time);

        var conflict = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.Tables.DefineAsync("users", new TableDefinition(), cancellation: Cancellation)
        );
        Assert.Equal("table-conflict", conflict.Code);
        Assert.Equal(
            new DefineResult.Refused(5),
            await client.Tables.DefineAsync(
                "users",
                new TableDefinition(),
                new() { When = Precondition.AtRevision(4) },
                Cancellation
            )
        );
        Assert.Equal(
            new DeleteResult.Deleted(9, 1),
            await client.Tables.DropAsync("users", cancellation: Cancellation)
        );
        Assert.Equal(new DeleteResult.NotFound(), await client.Tables.DropAsync("users", cancellation: Cancellation));
    }

    [Fact]
    public async Task Rows_are_written_read_patched_inserted_and_removed()
    {
        using var client = _script
            .Json(201, """{"revision":7,"version":1}""")
            .Answer(200, """{"name":"Ada","logins":1}""", ("ETag", "\"7\""), ("Raft-Version", "1"))
            .Json(200, """{"revision":8,"version":2}""")
            .Problem(404, "absent", "not-applied", retryable: false)
            .Json(
                201,
                """{"revision":9,"version":1,"key":"0000000000000000009"}""",
                ("Location", "/v1/tables/users/rows/0000000000000000009")
            )
            .Json(200, """{"revision":10,"deleted":true}""")
            .Client(_time);
        var users = client.Table("users", Json.Default.User);

        Assert.Equal(
            new PutResult.Written(7, 1, Created: true),
            await users.PutAsync("1", new User("Ada", 1), cancellation: Cancellation)
        );
        var (row, _) = await users.GetAsync("1", cancellation: Cancellation);
        Assert.Equal(new User("Ada", 1), row!.Value);
        Assert.Equal(
            new PutResult.Written(8, 2, Created: false),
            await users.Rows.PatchAsync(
                "1",
                """{"logins":2}"""u8.ToArray(),
                new() { When = Precondition.AtRevision(7) },
                Cancellation
            )
        );
        Assert.Equal(
            new PutResult.NotFound(),
            await users.Rows.PatchAsync("2", "{}"u8.ToArray(), cancellation: Cancellation)
        );
        Assert.Equal(
            new InsertResult("0000000000000000009", 9, 1),
            await users.InsertAsync(new User("Ben", 0), cancellation: Cancellation)
        );
        Assert.Equal(new DeleteResult.Deleted(10, 1), await users.DeleteAsync("1", cancellation: Cancellation));

        Assert.Equal(
            [
                "PUT /v1/tables/users/rows/1",
                "GET /v1/tables/users/rows/1",
                "PATCH /v1/tables/users/rows/1",
                "PATCH /v1/tables/users/rows/2",
                "POST /v1/tables/users/rows",
                "DELETE /v1/tables/users/rows/1",
            ],
            _script.Requests.Select(asked => $"{asked.Method} {asked.Target}")
        );
        Assert.Equal(
            [
                "application/json",
                null,
                "application/merge-patch+json",
                "application/merge-patch+json",
                "application/json",
                null,
            ],
            _script.Requests.Select(asked => asked.ContentType)
        );
        Assert.Equal("""{"name":"Ada","logins":1}""", _script.Requests[0].Body);
    }

    [Theory]
    [InlineData(Durability.Leader, null)]
    [InlineData(Durability.All, "all")]
    public async Task A_write_that_needs_its_result_waits_for_at_least_a_quorum(Durability durability, string? sent)
    {
        using var client = _script
            .Json(201, """{"key":"9","revision":9,"version":1}""")
            .Json(200, """{"revision":10,"version":2}""")
            .Json(200, """{"revision":11,"count":1}""")
            .Client(_time);
        var options = new WriteOptions { Durability = durability };

        await client.Table("users").InsertAsync("{}"u8.ToArray(), options, Cancellation);
        await client.Tables.DropColumnAsync("users", "name", options, Cancellation);
        await client.Tables.DropAsync("users", options, Cancellation);

        Assert.Equal(
            [sent, sent, sent],
            _script.Requests.Select(one => one.Headers.GetValueOrDefault("Raft-Durability"))
        );
    }

    [Fact]
    public async Task List_filters_on_the_node_pages_at_one_revision_and_keeps_the_json()
    {
        using var client = _script
            .Json(
                200,
                """{"revision":9,"items":[{"key":"1","value":{"name":"Ada","logins":1.50},"revision":3,"created":2,"version":2,"lease":17}],"next":"t"}"""
            )
            .Json(
                200,
                """{"revision":9,"items":[{"key":"2","value":{"name":"Ben","logins":2},"revision":4,"created":4,"version":1}]}"""
            )
            .Client(_time);

        var rows = new List<Row>();
        var query = new RangeQuery
        {
            Where = [Filter.Number("logins", Comparison.GreaterOrEqual, 1), Filter.Equal("name", "A:b")],
            PageSize = 1,
        };
        await foreach (var row in client.Table("users").ListAsync(query, cancellation: Cancellation))
        {
            rows.Add(row);
        }

        Assert.Equal(
            ["""{"name":"Ada","logins":1.50}""", """{"name":"Ben","logins":2}"""],
            rows.Select(row => row.Text)
        );
        Assert.Equal([17, null], rows.Select(row => row.Lease));
        Assert.Equal(
            [
                "/v1/tables/users/rows?where=logins%3Age%3A1&where=name%3Aeq%3A%22A%3Ab%22&limit=1",
                "/v1/tables/users/rows?where=logins%3Age%3A1&where=name%3Aeq%3A%22A%3Ab%22&limit=1&after=t",
            ],
            _script.Requests.Select(asked => asked.Target)
        );
    }

    [Theory]
    [InlineData("null", "a:eq:\"null\"")]
    [InlineData("say \"é\"\\", "a:eq:\"say \\\"é\\\"\\\\\"")]
    public void Typed_input_is_compared_as_plain_text(string typed, string filter) =>
        Assert.Equal(filter, Filter.Equal("a", typed).ToString());

    [Fact]
    public void Lists_prefixes_and_elements_stay_values()
    {
        Assert.Equal("""a:in:["x\",\"y","null",null]""", Filter.In("a", "x\",\"y", "null", null).ToString());
        Assert.Equal("a:in:[1,9223372036854775807]", Filter.In("a", 1, long.MaxValue).ToString());
        Assert.Equal("""a:in:["1970-01-01T00:00:00.0000000Z"]""", Filter.In("a", DateTimeOffset.UnixEpoch).ToString());
        Assert.Equal("a:prefix:\"\\\"x\\\"\"", Filter.Prefix("a", "\"x\"").ToString());
        Assert.Equal("a:contains:\"5\"", Filter.Contains("a", "5").ToString());
        Assert.Equal(Filter.Parse("a:contains:5"), Filter.Contains("a", 5));
    }

    [Fact]
    public async Task A_table_that_is_not_there_is_no_absent_row()
    {
        for (var call = 0; call < 3; call++)
        {
            _ = _script.Problem(404, "table-absent", "not-applied", retryable: false);
        }

        var table = _script.Client(_time).Table("t");
        Func<Task>[] calls =
        [
            () => table.GetAsync("1", cancellation: Cancellation),
            () => table.DeleteAsync("1", cancellation: Cancellation),
            () => table.PatchAsync("1", "{}"u8.ToArray(), cancellation: Cancellation),
        ];
        foreach (var call in calls)
        {
            Assert.Equal("table-absent", (await Assert.ThrowsAsync<RaftClusterException>(call)).Code);
        }
    }

    [Fact]
    public async Task A_table_that_is_not_there_is_no_empty_list()
    {
        using var client = _script
            .Problem(404, "absent", "not-applied", retryable: false)
            .Problem(404, "absent", "not-applied", retryable: false)
            .Client(_time);

        _ = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.Table("t").CountAsync(new RangeQuery(), cancellation: Cancellation)
        );
        var absent = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.Table("t").PutAsync("1", "{}"u8.ToArray(), cancellation: Cancellation)
        );
        Assert.Equal("absent", absent.Code);
    }

    [Fact]
    public async Task A_row_lives_for_a_time_or_with_a_lease()
    {
        using var client = _script
            .Json(201, """{"revision":7,"version":1}""")
            .Json(201, """{"revision":8,"version":1}""")
            .Client(_time);

        _ = await client.PutAsync("a", default, new() { TimeToLive = TimeSpan.FromSeconds(30) }, Cancellation);
        _ = await client.Table("t").PutAsync("a", "{}"u8.ToArray(), new() { Lease = 17 }, Cancellation);
        _ = await Assert.ThrowsAsync<ArgumentException>(() =>
            client.PutAsync("a", default, new() { Lease = 17, TimeToLive = TimeSpan.FromSeconds(1) }, Cancellation)
        );
        _ = await Assert.ThrowsAsync<ArgumentException>(() =>
            client.DeleteAsync("a", new() { Lease = 17 }, Cancellation)
        );

        Assert.Equal(
            ["/v1/kv/a?ttl=30000ms", "/v1/tables/t/rows/a?lease=17"],
            _script.Requests.Select(asked => asked.Target)
        );
    }

    [Theory]
    [InlineData("age:ge:18", "age", Comparison.GreaterOrEqual, "18")]
    [InlineData("at:eq:10:15", "at", Comparison.Equal, "10:15")]
    [InlineData("name:ne:", "name", Comparison.NotEqual, "")]
    public void A_filter_is_read_as_it_is_written(string text, string column, Comparison comparison, string value)
    {
        Assert.Equal(new Filter(column, comparison, value), Filter.Parse(text));
        Assert.Equal(text, Filter.Parse(text).ToString());
    }

    [Theory]
    [InlineData("")]
    [InlineData("age")]
    [InlineData("age:18")]
    [InlineData("age:~:18")]
    [InlineData(":eq:18")]
    public void Other_texts_are_no_filters(string text) => Assert.Throws<FormatException>(() => Filter.Parse(text));

    internal sealed record User(string Name, int Logins);

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    [JsonSerializable(typeof(User))]
    internal sealed partial class Json : JsonSerializerContext;
}
