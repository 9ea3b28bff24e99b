using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftCluster.Client;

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

    private static readonly Action<Account> _addLine = one => one.Lines.Insert(0, new("added", default) { Count = 0 });

    private static readonly Action<Account> _removeLine = one => one.Lines.RemoveAll(line => line.Sku == "b");

    private static readonly Action<Account>[] _changes =
    [
        one => one.Active = !one.Active,
        one => one.Credits = one.Credits == 0 ? 7 : 0,
        one => one.Plan = one.Plan is null ? "gold" : null,
        one => one.Stage = one.Stage == Stage.Open ? Stage.Running : Stage.Open,
        one => one.Payment = null,
        one => one.Payment = one.Payment is Card ? new Payment(0) : new Card(0) { Brand = null },
        one => one.Notes = one.Notes is null ? new() { ["a"] = null } : null,
        _addLine,
        _removeLine,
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

                        // Both together may be a change of the line, which would erase its unknown field.
                        var chosen = random.GetItems(_changes, random.Next(6)).ToList();
                        var adds = chosen.Contains(_addLine);
                        chosen.RemoveAll(change => adds && change == _removeLine);
                        chosen.ForEach(change => change(account));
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
                    Assert.Equal(JsonSerializer.Serialize(put), JsonSerializer.Serialize(returned.Value));
                    Assert.Equal((wanted.Active, wanted.Credits, wanted.Stage), (put.Active, put.Credits, put.Stage));
                    Assert.Equal(wanted.Lines, put.Lines);
                    Assert.Equal(wanted.Payment ?? put.Payment, put.Payment);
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
        await Assert.ThrowsAsync<RaftClusterException>(() =>
            Accounts.UpdateAsync("2", _ => new() { Active = false, Lines = null! }, null, Cancellation)
        );
        await Assert.ThrowsAsync<RaftClusterException>(() =>
            Accounts.UpdateAsync("1", one => one! with { Credits = 1 }, null, Cancellation)
        );
        await Assert.ThrowsAsync<RaftClusterException>(() =>
            Accounts.UpdateAsync("1", one => one! with { Active = false }, null, Cancellation)
        );

        Assert.Equal("{'plan':'gold'}", await StoredAsync());

        var reset = await Accounts.UpdateAsync("1", one => one! with { Plan = null }, null, Cancellation);
        Assert.Equal(("{'plan':'trial'}", "trial"), (await StoredAsync(), reset.Value.Plan));
    }

    [Fact]
    public async Task Update_rejects_only_the_loss_of_an_unknown_field()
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
            Accounts.UpdateAsync("1", one => one! with { Lines = change(one.Lines) }, null, Cancellation);
    }

    [Theory]
    [InlineData("nullable", true)]
    [InlineData("nullable with a default", true)]
    [InlineData("not nullable", false)]
    [InlineData("absent", false)]
    public async Task New_row_has_an_omitted_required_null_or_is_rejected(string column, bool isStored)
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

        var member = new Member { Plan = null, Active = false };
        Func<Task>[] writes =
        [
            () => members.UpdateAsync("2", _ => member, null, Cancellation),
            () => members.PutAsync("2", member, null, Cancellation),
        ];
        foreach (var write in writes)
        {
            var failed = await Record.ExceptionAsync(write);

            Assert.Equal(isStored ? null : typeof(RaftClusterException), failed?.GetType());
            Assert.Equal(isStored ? member : null, (await members.GetAsync("2", null, Cancellation)).Row?.Value);
        }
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

        Assert.Equal("{'plan':null,'active':true,'guests':[{'plan':null,'active':true}]}", await StoredAsync("2"));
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

    [Fact]
    public async Task Removing_a_respelled_key_keeps_the_other_entries()
    {
        await StoreAsync("{'paid':{'01':{'amount':5,'new':1},'02':{'amount':5,'new':2}}}");
        var table = Client.Table("t", TypeOf<Dictionary<string, Dictionary<int, Payment>>>(JsonSerializerOptions.Web));

        await table.UpdateAsync("1", _ => new() { ["paid"] = new() { [2] = new(5) } }, null, Cancellation);

        Assert.Equal("{'paid':{'2':{'amount':5,'new':2}}}", await StoredAsync());
    }

    [Fact]
    public async Task Change_to_another_derived_type_keeps_unknown_fields()
    {
        await StoreAsync("{'payment':{'$type':'card','amount':5,'brand':null,'new':1}}");

        await Accounts.UpdateAsync("1", one => one! with { Payment = new Cash(5) }, null, Cancellation);

        Assert.Contains("{'$type':'cash','amount':5,'new':1}", await StoredAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Row_with_a_late_discriminator_is_read_and_updated()
    {
        await StoreAsync("{'payment':{'amount':5,'$type':'cash'}}");

        var updated = await Accounts.UpdateAsync("1", one => one! with { Plan = "gold" }, null, Cancellation);

        Assert.Equal(new Cash(5), updated.Value.Payment);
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
}
