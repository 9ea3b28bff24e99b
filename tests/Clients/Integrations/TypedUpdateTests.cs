using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftCluster.Client;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>A newer version of the type has written the fields called "new".</summary>
public sealed class TypedUpdateTests : AccountTests
{
    private const string Stored =
        "{'payment':{'amount':5,'new':1},'new':2,'lines':[{'sku':'a','at':'2027-01-01T10:00:00.120Z','new':'a'},"
        + "{'sku':'b','count':2,'new':'b'},{'sku':'c','new':'c'}]}";

    private static readonly TableDefinition _withDefaults = new()
    {
        Columns =
        [
            new Column("active", ColumnType.Boolean).WithDefault("true"),
            new Column("credits", ColumnType.Text).WithDefault("\"100\""),
            new Column("plan", ColumnType.Text).OrNull().WithDefault("\"trial\""),
            new Column("state", ColumnType.Text).WithDefault("\"Running\""),
            new Column("payment", ColumnType.Object).OrNull().WithDefault("{}"),
            new Column("lines", ColumnType.Array),
            new Column("notes", ColumnType.Object).OrNull().WithDefault("{}"),
            new Column("new", ColumnType.Number).WithDefault("2"),
        ],
    };

    private static readonly Action<Account>[] _changes =
    [
        one => one.Active = !one.Active,
        one => one.Credits = one.Credits == 0 ? 7 : 0,
        one => one.Plan = one.Plan is null ? "gold" : null,
        one => one.Stage = one.Stage == Stage.Open ? Stage.Running : Stage.Open,
        one => one.Payment = null,
        one => one.Payment = one.Payment is Card ? new Payment(0) : new Card(0) { Brand = null },
        one => one.Notes = one.Notes is null ? new() { ["a"] = null } : null,
        one => one.Lines.Insert(0, new("added", default) { Count = 0 }),
        one => one.Lines.RemoveAll(line => line.Sku == "b"),
        one => one.Lines.Reverse(),
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Random_updates_store_what_they_return_and_keep_the_rest(bool hasColumns)
    {
        var random = new Random(1);
        JsonSerializerOptions[] settings =
        [
            AccountJson.Default.Options,
            JsonSerializerOptions.Web,
            new(JsonSerializerOptions.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault },
            new()
            {
                PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
                DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
                RespectNullableAnnotations = true,
            },
        ];
        for (var round = 0; round < 24; round++)
        {
            var accounts = Client.Table("t", TypeOf<Account>(settings[round % settings.Length]));
            await StoreAsync(Stored, hasColumns ? _withDefaults : null);
            foreach (var key in new[] { "1", "1", $"absent{round}" })
            {
                var meant = "";
                var returned = await accounts.UpdateAsync(
                    key,
                    account =>
                    {
                        account ??= new();
                        Array.ForEach(random.GetItems(_changes, random.Next(6)), change => change(account));
                        meant = JsonSerializer.Serialize(account);
                        return account;
                    },
                    null,
                    Cancellation
                );

                var stored = (await StoredAsync(key)).Replace('\'', '"');
                Assert.Equal(
                    JsonSerializer.Serialize(returned.Value),
                    JsonSerializer.Serialize(JsonSerializer.Deserialize<Account>(stored, JsonSerializerOptions.Web))
                );
                if (key != "1")
                {
                    // Only a value that the caller may have left unset takes its column's default, as in a put.
                    var wanted = JsonSerializer.Deserialize<Account>(meant)!;
                    await accounts.PutAsync("put", wanted, null, Cancellation);
                    var put = (await accounts.GetAsync("put", null, Cancellation)).Row!.Value;
                    Assert.Equal(
                        JsonSerializer.Serialize(
                            put with
                            {
                                Active = wanted.Active,
                                Lines = wanted.Lines,
                                Payment = wanted.Payment ?? put.Payment,
                            }
                        ),
                        JsonSerializer.Serialize(returned.Value)
                    );
                    continue;
                }

                Assert.Equal(meant, JsonSerializer.Serialize(returned.Value));
                var row = JsonNode.Parse(stored)!;
                Assert.Equal($"{returned.Value.Stage}", (string?)row["state"] ?? (hasColumns ? null : "Open"));
                Assert.Equal(2, (int?)row["new"]);
                Assert.Null(row["secret"]);
                Assert.All(
                    row["lines"]!.AsArray(),
                    line => Assert.Equal((string?)line!["sku"], (string?)line["new"] ?? "added")
                );
            }
        }
    }

    [Fact]
    public async Task Newer_type_updates_a_table_that_lacks_its_columns()
    {
        await StoreAsync("{}", new() { Columns = [new Column("plan", ColumnType.Text).WithDefault("\"trial\"")] });

        await Accounts.UpdateAsync("1", one => one! with { Plan = "gold" }, null, Cancellation);
        var created = await Accounts.UpdateAsync("2", _ => new() { Active = false, Lines = null! }, null, Cancellation);
        await Assert.ThrowsAsync<RaftClusterException>(() =>
            Accounts.UpdateAsync("1", one => one! with { Credits = 1 }, null, Cancellation)
        );
        await Assert.ThrowsAsync<RaftClusterException>(() =>
            Accounts.UpdateAsync("1", one => one! with { Active = false }, null, Cancellation)
        );

        Assert.Equal(("{'plan':'gold'}", "trial"), (await StoredAsync(), created.Value.Plan));

        var reset = await Accounts.UpdateAsync("1", one => one! with { Plan = null }, null, Cancellation);
        Assert.Equal(("{'plan':'trial'}", "trial"), (await StoredAsync(), reset.Value.Plan));
    }

    [Fact]
    public async Task Protected_update_rejects_only_the_loss_of_an_unknown_field()
    {
        await StoreAsync(Stored);

        var rejected = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            UpdateAsync(lines => [lines[0], lines[1] with { Count = 3 }, lines[2]])
        );
        Assert.Contains("$.lines[1].new", rejected.Message, StringComparison.Ordinal);
        Assert.Equal(Stored, await StoredAsync());

        await UpdateAsync(lines => [lines[0]]);
        await UpdateAsync(lines => [lines[0], new("d", default) { Count = 0 }]);
        Assert.Equal(3, (await UpdateAsync(lines => [lines[0], lines[1] with { Count = 3 }])).Value.Lines[1].Count);

        Task<Row<Account>> UpdateAsync(Func<List<Line>, List<Line>> change) =>
            Accounts.UpdateAsync(
                "1",
                one => one! with { Lines = change(one.Lines) },
                new() { ProtectUnknownFields = true },
                Cancellation
            );
    }

    [Theory]
    [InlineData("nullable", null)]
    [InlineData("nullable with a default", null)]
    [InlineData("not nullable", "trial")]
    [InlineData("absent", null)]
    public async Task New_row_keeps_false_beside_an_omitted_required_property(string column, string? plan)
    {
        var text = new Column(column == "absent" ? "other" : "plan", ColumnType.Text);
        text = column switch
        {
            "not nullable" => text.WithDefault("\"trial\""),
            "nullable with a default" => text.OrNull().WithDefault("\"trial\""),
            _ => text.OrNull(),
        };
        await StoreAsync("{}", new() { Columns = [_withDefaults.Columns!.Value[0], text] });
        var members = Client.Table("t", AccountJson.Default.Member);

        var created = await members.UpdateAsync("2", _ => new() { Plan = null, Active = false }, null, Cancellation);

        Assert.Equal(new Member { Plan = plan, Active = false }, created.Value);
        Assert.Equal(column != "absent", (await StoredAsync("2")).Contains("'plan'", StringComparison.Ordinal));
    }

    [Fact]
    public async Task New_row_stores_required_properties_at_any_depth()
    {
        await StoreAsync("{}");
        var members = Client.Table("t", AccountJson.Default.Member);

        await members.UpdateAsync(
            "2",
            _ => new() { Plan = null, Guests = [new() { Plan = null }] },
            null,
            Cancellation
        );

        Assert.Equal("{'active':true,'guests':[{'active':true,'plan':null}],'plan':null}", await StoredAsync("2"));
    }

    [Fact]
    public async Task Clearing_an_initialized_property_keeps_unknown_fields()
    {
        await StoreAsync("{'payment':{'$type':'card','amount':5,'new':1}}");

        await Accounts.UpdateAsync(
            "1",
            one => one! with { Payment = new Card(5) { Brand = null } },
            null,
            Cancellation
        );

        Assert.Contains("'amount':5,'new':1,'brand':null", await StoredAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Write_warns_only_if_it_erases_an_unknown_field(bool patches)
    {
        await StoreAsync(Stored);
        using var log = new TelemetryTests.Log();
        using var client = Open(log);
        var accounts = client.Table("t", AccountJson.Default.Account);

        Assert.Equal(0, await WarningsAfterAsync(lines => [lines[1], lines[0]]));
        Assert.Equal(1, await WarningsAfterAsync(lines => [lines[0] with { Count = 3 }, lines[1]]));
        Assert.Equal(1, await WarningsAfterAsync(lines => [lines[0] with { Count = 4 }, lines[1]]));

        async Task<int> WarningsAfterAsync(Func<List<Line>, List<Line>> change)
        {
            Account Change(Account? one) => one! with { Lines = change(one.Lines) };
            var row = (await accounts.GetAsync("1", null, Cancellation)).Row!;
            await (
                patches
                    ? (Task)accounts.PatchAsync(row, Change(row.Value), null, Cancellation)
                    : accounts.UpdateAsync("1", Change, null, Cancellation)
            );
            return log.Lines.Count(line => line.Contains("erases JSON fields", StringComparison.Ordinal));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Removing_a_respelled_key_keeps_the_other_entries(bool patches)
    {
        await StoreAsync("{'paid':{'01':{'amount':5,'new':1},'02':{'amount':5,'new':2}}}");
        using var log = new TelemetryTests.Log();
        using var client = Open(log);
        var table = client.Table("t", TypeOf<Dictionary<string, Dictionary<int, Payment>>>(JsonSerializerOptions.Web));

        await ChangeAsync(table, patches, _ => new() { ["paid"] = new() { [2] = new(5) } });

        Assert.Equal("{'paid':{'2':{'amount':5,'new':2}}}", await StoredAsync());
        Assert.DoesNotContain(log.Lines, line => line.Contains("erases JSON fields", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Change_to_another_derived_type_keeps_unknown_fields(bool patches)
    {
        await StoreAsync("{'payment':{'$type':'card','amount':5,'new':1}}");

        await ChangeAsync(Accounts, patches, one => one! with { Payment = new Cash(5) });

        Assert.Contains("{'$type':'cash','amount':5,'new':1}", await StoredAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Patch_by_key_removes_even_a_required_null()
    {
        await StoreAsync("{'plan':'a','active':true}");
        var members = Client.Table("t", AccountJson.Default.Member);
        var options = new WriteOptions { Idempotency = Idempotency.Key("once") };

        await members.PatchAsync("1", new Member { Plan = null }, options, Cancellation);

        Assert.Equal("{'active':true}", await StoredAsync());
    }

    [Fact]
    public async Task Patch_stores_required_nulls()
    {
        await StoreAsync("{'plan':'a','active':true,'new':1}");
        var members = Client.Table("t", AccountJson.Default.Member);
        var row = (await members.GetAsync("1", null, Cancellation)).Row!;
        var empty = new Member { Plan = null };

        await PatchAsync(empty);
        Assert.Equal("{'plan':null,'active':true,'new':1}", await StoredAsync());

        await PatchAsync(empty with { Guests = [empty], Host = empty });
        var stored = (await members.GetAsync("1", null, Cancellation)).Row!.Value;
        Assert.Equal((empty, empty), (stored.Host, stored.Guests![0]));

        await members.DeleteAsync("1", cancellation: Cancellation);
        Assert.IsType<PutResult.NotFound>(await PatchAsync(empty));

        Task<PutResult> PatchAsync(Member value) => members.PatchAsync(row, value, null, Cancellation);
    }

    [Theory]
    [InlineData("no columns")]
    [InlineData("columns")]
    [InlineData("leaderless")]
    public async Task Patch_is_rejected_only_if_it_would_remove_a_required_null(string table)
    {
        const string Json = "{'plan':'a','host':{'plan':'b'}}";
        var columns = new TableDefinition
        {
            Columns = [new Column("plan", ColumnType.Text).OrNull(), new("host", ColumnType.Object)],
        };
        await StoreAsync(
            Json,
            table switch
            {
                "columns" => columns,
                "leaderless" => columns with { Leaderless = new(), Conflicts = ConflictRule.Merge },
                _ => null,
            }
        );
        var members = Client.Table("t", AccountJson.Default.Member);
        var row = (await members.GetAsync("1", null, Cancellation)).Row!;
        var options = table == "leaderless" ? null : new WriteOptions { Idempotency = Idempotency.Key("once") };

        var nested = await Assert.ThrowsAsync<RaftClusterException>(() =>
            members.PatchAsync(row, row.Value with { Host = new() { Plan = null } }, options, Cancellation)
        );
        var failed = await Record.ExceptionAsync(() =>
            members.PatchAsync(row, row.Value with { Plan = null }, options, Cancellation)
        );

        Assert.Equal((400, "malformed"), (nested.Problem?.Status, nested.Code));
        Assert.Equal(table == "no columns" ? typeof(RaftClusterException) : null, failed?.GetType());
        Assert.Equal(failed is null ? "{'plan':null,'host':{'plan':'b'}}" : Json, await StoredAsync());
    }

    [Theory]
    [InlineData("{'active':true,'lines':[]}", "none", 0)]
    [InlineData("{'active':true,'lines':[]}", "key", 1)]
    [InlineData("{'lines':[]}", "none", 1)]
    [InlineData("{'lines':[]}", "revision", 0)]
    public async Task Patch_in_place_warns_once_if_it_may_overwrite(string stored, string option, int warnings)
    {
        using var log = new TelemetryTests.Log();
        using var client = Open(log);
        var accounts = client.Table("t", TypeOf<Switch>(JsonSerializerOptions.Web));
        for (var round = 0; round < 2; round++)
        {
            await StoreAsync(stored);
            var row = (await accounts.GetAsync("1", null, Cancellation)).Row!;
            row.Value.Lines.Add(1);
            WriteOptions? options = option switch
            {
                "key" => new() { Idempotency = Idempotency.Key($"job{round}") },
                "revision" => new() { When = Precondition.AtRevision(row.Revision) },
                _ => null,
            };

            Assert.IsType<PutResult.Written>(await accounts.PatchAsync(row, row.Value, options, Cancellation));
        }

        Assert.Equal(warnings, log.Lines.Count(line => line.Contains("may overwrite", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Declined_update_writes_nothing()
    {
        await StoreAsync(Stored);

        Assert.Null(await Accounts.TryUpdateAsync("1", _ => null, null, Cancellation));
        Assert.Null(await Accounts.TryUpdateAsync("1", one => one, null, Cancellation));
        Assert.Null(await Accounts.TryUpdateAsync("absent", one => one, null, Cancellation));

        Assert.Equal(
            2,
            (await Accounts.TryUpdateAsync("1", one => one! with { Active = false }, null, Cancellation))?.Version
        );
    }

    [Theory]
    [InlineData(false, "{'$type':'card','amount':5,'new':1,'brand':'visa'}")]
    [InlineData(true, "{'amount':5,'new':1,'$type':'card','brand':'visa'}")]
    public async Task Patch_from_a_copy_stores_false_and_a_derived_type(bool hasKey, string payment)
    {
        await StoreAsync(Stored, _withDefaults);
        var row = (await Accounts.GetAsync("1", null, Cancellation)).Row!;
        var options = hasKey ? new WriteOptions { Idempotency = Idempotency.Key("once") } : null;

        await Accounts.PatchAsync(
            row,
            row.Value with
            {
                Active = false,
                Plan = null,
                Payment = new Card(5),
            },
            options,
            Cancellation
        );

        var stored = (await Accounts.GetAsync("1", null, Cancellation)).Row!.Value;
        Assert.True(stored is { Active: false, Plan: null, Payment: Card });
        Assert.Contains(payment, await StoredAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task List_names_the_row_that_it_can_not_read()
    {
        await StoreAsync("{'active':3}");

        var failed = await Assert.ThrowsAsync<JsonException>(() =>
            Accounts.ListPageAsync(new(), cancellation: Cancellation)
        );

        Assert.EndsWith("key is '1'.", failed.Message, StringComparison.Ordinal);
        Assert.Equal("$.active", failed.Path);
    }

    private static async Task ChangeAsync<T>(TableClient<T> table, bool patches, Func<T?, T> change)
    {
        var row = (await table.GetAsync("1", null, Cancellation)).Row!;
        await (
            patches
                ? (Task)table.PatchAsync(row, change(row.Value), null, Cancellation)
                : table.UpdateAsync("1", change, new() { ProtectUnknownFields = true }, Cancellation)
        );
    }

    private RaftClusterClient Open(TelemetryTests.Log log) =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [Url],
                Patience = ClientOptions.Patience,
                LoggerFactory = log,
            }
        );

    private sealed record Switch(bool Active, List<int> Lines);
}
