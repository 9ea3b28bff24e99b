using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Client;
using RaftCluster.Replica;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Integrations;

/// <summary>
/// One table of row types runs through tables, feeds, workers, conflicts and replicas. The table <c>t</c> is
/// ordinary, and <c>c</c> records conflicts. No type has the fields called "new".
/// </summary>
public sealed partial class RowMapperTests : IAsyncLifetime
{
    private const string Reflection = "reflection";
    private const string Context = "context";
    private const string ShortContext = "context that omits defaults";

    private static readonly Dictionary<string, Func<RowMapperTests, string, Task>> _types = new()
    {
        ["zeros"] = Sample(() => new Plain("a", 1, On: true), x => x with { Count = 0, On = false }),
        ["default arguments"] = Sample(() => new Constructed(), _ => new(0, null)),
        ["initializers"] = Sample(() => new Initialized(), x => x with { Mail = false, Plan = null, Day = default }),
        ["required"] = Sample(
            () => new Demanding { Plan = "a", Id = Guid.AllBitsSet },
            x => x with { Plan = null, Id = Guid.Empty }
        ),
        ["ignore condition on a type"] = Sample(
            () => new Profile(new(), [new()]),
            _ => new(new() { Mail = false, Theme = null }, [new(), new() { Mail = false, Theme = null }])
        ),
        ["inside a union"] = Sample(
            () => new Invoice(new Card("4111", 1)),
            _ => new(new Card("4111", 1) { Saved = false, Label = null })
        ),
        ["another case"] = Sample(() => new Invoice(new Card("4111", 0) { Label = null }), _ => new(new Bank("DE1"))),
        ["union of values"] = Sample(() => new Reading(1), _ => new("text")),
        ["closed hierarchy"] = Sample(
            () => new Drawing(new Circle(1), [new Circle(2)]),
            x => new(new Square(0) { Filled = false }, [.. x.Others, new Square(3) { Filled = false }])
        ),
        ["closed row"] = Sample<Shape>(() => new Circle(1), _ => new Square(0) { Filled = false }),
        ["included setter"] = Sample(() => new Counter().Add(70), x => x.Add(-70)),
        ["public field"] = Sample(() => new Tally(), _ => new() { Count = 0 }),
        ["tuples"] = Sample(() => new Route("a", (3, 4), []), x => x with { At = (5, 0), Stops = [("b", true)] }),
        ["populated list"] = Sample(() => new Filled { Tags = { "a" } }, _ => new() { Tags = { "b", "c" } }),
    };

    private static readonly JsonSerializerOptions _withFields = new() { IncludeFields = true };

    private readonly TemporaryFolder _folder = new();
    private TestNode _node = null!;
    private RaftClusterClient _client = null!;
    private LocalReplica _replica = null!;

    public static MatrixTheoryData<string, string> Cases => new(_types.Keys, [Reflection, Context, ShortContext]);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        Node.Features.Subscriptions.TestWorker.DateChanges(_node);
        await _node.SendAsync("PUT", "/v1/tables/t", "{}");
        await _node.SendAsync("PUT", "/v1/tables/c", """{"leaderless":{},"conflicts":"record"}""");
        _client = new(new RaftClusterOptions { Endpoints = [_node.Self.Url], Patience = TimeSpan.FromMinutes(4) });
        _replica = await LocalReplica.OpenAsync(
            Path.Combine(_folder.Path, "app.db"),
            _client,
            new ReplicaOptions { Scopes = ["t"], AutoSync = false },
            Cancellation
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _replica.DisposeAsync();
        _client.Dispose();
        await _node.DisposeAsync();
        _folder.Dispose();
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public Task Each_entrance_reads_what_was_written(string type, string metadata) => _types[type](this, metadata);

    [Fact]
    public Task Reflection_reads_a_private_setter_at_each_entrance() =>
        AssertStoredAsync(Reflection, () => new Wallet().Deposit(100), x => x.Deposit(5));

    [Fact]
    public Task Reflection_reads_a_private_list_at_each_entrance() =>
        AssertStoredAsync(Reflection, () => new Post().Tag("a").Tag("b"), x => x.Untag("a"));

    [Theory]
    [InlineData(Context)]
    [InlineData(ShortContext)]
    public async Task Context_rejects_each_write_that_it_could_not_read(string metadata)
    {
        await AssertPutsRejectedAsync(metadata, new Wallet().Deposit(5));
        await AssertPutsRejectedAsync(metadata, new Post().Tag("a"));
        await AssertPutsRejectedAsync<Animal>(metadata, new Dog("a", "pug"));

        await RejectAsync<Wallet>("""{"balance":100}""", x => x.Deposit(5), "$.balance ");
        await RejectAsync<Wallet>("""{"balance":100}""", _ => new(), "$.balance ");
        await RejectAsync<Wallet>("""{"balance":0}""", x => x.Deposit(5), "$.balance ");
        await RejectAsync<Post>("""{"tags":["a","b"]}""", x => x.Untag("a"), "$.tags ");
        await RejectAsync<Animal>("""{"name":"a"}""", _ => new Dog("b", "pug"), "JsonDerivedType");

        Task RejectAsync<T>(string stored, Func<T, T> change, string reason) =>
            AssertChangesRejectedAsync<T, NotSupportedException>(metadata, stored, change, reason);
    }

    [Theory]
    [InlineData(Context)]
    [InlineData(ShortContext)]
    public async Task Context_rejects_a_read_that_would_skip_a_stored_value(string metadata)
    {
        await RejectAsync<Wallet>("""{"balance":70}""", "$.balance ");
        await RejectAsync<Post>("""{"tags":["a"]}""", "$.tags ");
        await RejectAsync<Ticket>("""{"id":"a","state":"paid"}""", "$.state ");
        await RejectAsync<Ticket>("""{"id":"a","state":null}""", "$.state ");
        await RejectAsync<Generated>($$"""{"id":"{{Guid.AllBitsSet}}"}""", "$.id ");
        await RejectAsync<Generated>("""{"bank":{"iban":"DE1"}}""", "$.bank ");
        await RejectAsync<Purse>("""{"name":"a","balance":100}""", "$.balance ");
        await RejectAsync<Position>("""{"price":2,"count":3,"total":4}""", "$.total ");

        async Task RejectAsync<T>(string stored, string path)
        {
            await _node.SendAsync("PUT", "/v1/tables/t/rows/1", stored);
            await _replica.SyncAsync(Cancellation);
            var (table, type) = (TableOf<T>(metadata, "t"), TypeOf<T>(metadata));
            var inEvent = new RowValue((await table.Rows.GetAsync("1", null, Cancellation)).Row!.Value, null);
            var failure = await Assert.ThrowsAsync<NotSupportedException>(() => GetAsync(table, "1"));
            Assert.Contains(path, failure.Message, StringComparison.Ordinal);
            await Assert.ThrowsAsync<NotSupportedException>(() =>
                _replica.Table("t", type).GetAsync("1", Cancellation)
            );
            Assert.Throws<NotSupportedException>(() => (object?)inEvent.As(type));
        }
    }

    [Theory]
    [InlineData(Reflection)]
    [InlineData(Context)]
    [InlineData(ShortContext)]
    public Task No_change_erases_an_unknown_field_of_a_list_element(string metadata) =>
        AssertChangesRejectedAsync<Basket, InvalidOperationException>(
            metadata,
            """{"items":[{"sku":"tea","count":1,"new":10}]}""",
            x => new([x.Items[0] with { Count = 2 }]),
            "$.items[0].new"
        );

    [Theory]
    [InlineData(Reflection)]
    [InlineData(Context)]
    [InlineData(ShortContext)]
    public async Task Each_change_keeps_unknown_fields_at_any_depth(string metadata)
    {
        const string Stored = """{"switches":{"mail":true,"new":1},"devices":[{"theme":"a","new":2},{"new":3}]}""";
        const string Changed = """{"switches":{"new":1,"mail":false},"devices":[{"new":3}]}""";

        foreach (var (table, key, change) in await ChangesAsync<Profile>(metadata, Stored, Change))
        {
            await change();
            Assert.Equal(Changed, Without("version", await StoredAsync(table, key)));
        }

        static Profile Change(Profile x) => new(x.Switches with { Mail = false }, [x.Devices[1]]);
    }

    [Fact]
    public async Task Resolution_keeps_or_guards_the_unknown_fields_of_each_version()
    {
        await _node.SendAsync("PUT", "/v1/tables/c/rows/1", """{"items":[{"sku":"tea","count":1,"new":1}]}""");
        await _node.SendAsync("PUT", "/v1/tables/c/rows/1", """{"items":[{"sku":"jam","count":1}]}""");

        await Assert.ThrowsAsync<InvalidOperationException>(() => ResolveAsync(item => item with { Count = 2 }));
        await ResolveAsync(item => item);

        Assert.Equal(
            """{"items":[{"sku":"jam","count":1},{"sku":"tea","count":1,"new":1}]}""",
            await StoredAsync("c", "1")
        );

        Task ResolveAsync(Func<Item, Item> change) =>
            _client.Conflicts.ResolveAsync<Basket>(
                "c",
                "1",
                all => new([.. all.SelectMany(basket => basket.Items).Select(change)]),
                Cancellation
            );
    }

    [Theory]
    [InlineData(Reflection)]
    [InlineData(Context)]
    [InlineData(ShortContext)]
    public async Task Set_stores_the_defaults_that_a_type_or_a_case_omits(string metadata)
    {
        var (profiles, invoices) = (TableOf<Profile>(metadata, "t"), TableOf<Invoice>(metadata, "t"));
        var profile = new Profile(new() { Mail = false, Theme = null }, []);
        var invoice = new Invoice(new Card("4111", 0) { Saved = false, Label = null });
        await profiles.PutAsync("1", new(new(), []), null, Cancellation);
        await invoices.PutAsync("2", new(new Bank("DE1")), null, Cancellation);

        await profiles.PatchAsync("1", p => p.Set(x => x.Switches, profile.Switches), null, Cancellation);
        await invoices.PatchAsync("2", p => p.Set(x => x.Payment, invoice.Payment), null, Cancellation);

        AssertSame(profile, await GetAsync(profiles, "1"));
        AssertSame(invoice, await GetAsync(invoices, "2"));
    }

    [Fact]
    public async Task Outdated_computed_column_does_not_stop_an_update()
    {
        await _node.SendAsync("PUT", "/v1/tables/t/rows/1", """{"count":5,"isEmpty":true}""");

        await TableOf<Counter>(Context, "t").UpdateAsync("1", x => x!.Add(1), null, Cancellation);

        Assert.Equal(6, (await GetAsync(TableOf<Counter>(Context, "t"), "1")).Count);
    }

    [Theory]
    [InlineData(Context)]
    [InlineData(ShortContext)]
    public async Task Context_reads_computed_properties_and_unchanged_data(string metadata)
    {
        const string Row = """{"id":"a","state":"new","balance":10,"price":2,"count":3,"total":6,"age":1}""";
        await _node.SendAsync("PUT", "/v1/tables/t/rows/1", Row);
        var sales = TableOf<Sale>(metadata, "t");

        Assert.Equal(6, (await GetAsync(TableOf<Position>(metadata, "t"), "1")).Total);
        Assert.Equal("new", (await GetAsync(TableOf<Ticket>(metadata, "t"), "1")).State);
        Assert.Equal(10, (await GetAsync(TableOf<Purse>(metadata, "t"), "1")).Balance);
        await sales.PatchAsync("1", p => p.Set(x => x.Count, 0), null, Cancellation);
        Assert.Equal(0, (await GetAsync(sales, "1")).Total);
        Assert.Equal(2, (await sales.UpdateAsync("1", x => x! with { Count = 1 }, null, Cancellation)).Value.Total);
    }

    [Theory]
    [InlineData(Reflection, """{"balance":70}""", "$.balance ")]
    [InlineData(Context, """{"balance":70}""", "$.balance ")]
    [InlineData(ShortContext, """{"balance":70}""", "$.balance ")]
    [InlineData(Reflection, """{"limit":5,"available":75}""", "$.available ")]
    [InlineData(Context, """{"limit":5,"available":75}""", "$.available ")]
    [InlineData(Reflection, """{"events":["opened"]}""", "$.events ")]
    public async Task Read_that_would_skip_a_private_fields_value_throws(string metadata, string stored, string path)
    {
        await _node.SendAsync("PUT", "/v1/tables/t/rows/1", stored);

        var failure = await Assert.ThrowsAsync<NotSupportedException>(() =>
            GetAsync(TableOf<Credit>(metadata, "t"), "1")
        );

        Assert.Contains(path, failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Reflection)]
    [InlineData(Context)]
    public async Task Outdated_computed_column_is_read_beside_private_fields(string metadata)
    {
        var table = TableOf<Credit>(metadata, "t");
        await table.PutAsync("1", new() { Limit = 2, Fees = [1] }, null, Cancellation);

        await table.PatchAsync("1", p => p.Set(x => x.Fees, [3, 4]), null, Cancellation);

        Assert.Contains("\"charges\":2", await StoredAsync("t", "1"), StringComparison.Ordinal);
        Assert.Equal(14, (await GetAsync(table, "1")).Charges);
    }

    [Theory]
    [InlineData(Reflection)]
    [InlineData(Context)]
    public async Task Public_field_is_a_column_unless_it_is_ignored(string metadata)
    {
        var table = TableOf<Tally>(metadata, "t");

        await table.PutAsync("1", new(), null, Cancellation);
        await table.PatchAsync("1", p => p.Set(x => x.Count, 8), null, Cancellation);

        Assert.Equal("""{"count":8}""", Without("twice", await StoredAsync("t", "1")));
    }

    [Theory]
    [InlineData("absent")]
    [InlineData("1")]
    public async Task Update_that_returns_null_names_the_call_that_allows_it(string key)
    {
        await _node.SendAsync("PUT", "/v1/tables/t/rows/1", """{"name":"a"}""");

        var failure = await Assert.ThrowsAsync<JsonException>(() =>
            TableOf<Plain>(Context, "t").UpdateAsync(key, _ => null!, null, Cancellation)
        );

        Assert.Contains("TryUpdateAsync", failure.Message, StringComparison.Ordinal);
    }

    private static Func<RowMapperTests, string, Task> Sample<T>(Func<T> create, Func<T, T> change) =>
        (test, metadata) => test.AssertStoredAsync(metadata, create, change);

    private static JsonTypeInfo<T> TypeOf<T>(string metadata)
    {
        var options = new JsonSerializerOptions
        {
            PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
            DefaultIgnoreCondition =
                metadata == ShortContext ? JsonIgnoreCondition.WhenWritingDefault : JsonIgnoreCondition.Never,
        };
        return metadata == Reflection
            ? WebJson.RowTypeOf<T>()
            : (JsonTypeInfo<T>)new TypesJson(options).GetTypeInfo(typeof(T))!;
    }

    // Records compare their lists by reference.
    private static void AssertSame<T>(T expected, T actual) =>
        Assert.Equal(JsonSerializer.Serialize(expected, _withFields), JsonSerializer.Serialize(actual, _withFields));

    private static async Task<T> GetAsync<T>(TableClient<T> table, string key) =>
        (await table.GetAsync(key, null, Cancellation)).Row!.Value;

    private static string With(string name, int value, string row)
    {
        var columns = JsonNode.Parse(row)!.AsObject();
        columns[name] = value;
        return columns.ToJsonString();
    }

    private static string Without(string name, string row)
    {
        var columns = JsonNode.Parse(row)!.AsObject();
        _ = columns.Remove(name);
        return columns.ToJsonString();
    }

    private TableClient<T> TableOf<T>(string metadata, string name) =>
        metadata == Reflection ? _client.Table<T>(name) : _client.Table(name, TypeOf<T>(metadata));

    private async Task<string> StoredAsync(string table, string key) =>
        (await _node.GetAsync($"/v1/tables/{table}/rows/{key}")).Text;

    private async Task AssertStoredAsync<T>(string metadata, Func<T> create, Func<T, T> change)
    {
        var (table, type, value) = (TableOf<T>(metadata, "t"), TypeOf<T>(metadata), change(create()));
        var jobs = _client.Subscriptions["jobs"];
        await jobs.DefineAsync(new SubscriptionDefinition { Table = "t" }, Cancellation);
        var put = Assert.IsType<PutResult.Written>(await table.PutAsync("put", value, null, Cancellation));

        var feed = _client.Follow(new FeedQuery { Table = "t", From = put.Revision });
        var inFeed = Assert.Single((await feed.FirstAsync(Cancellation)).Changes).After!;
        AssertSame(value, metadata == Reflection ? inFeed.As<T>() : inFeed.As(type));
        var worker =
            metadata == Reflection
                ? jobs.Take<T>(cancellationToken: Cancellation)
                : jobs.Take(type, null, Cancellation);
        AssertSame(value, (await worker.FirstAsync(Cancellation)).Value);

        await _client.Transaction().Then(table.PutOperation("transaction", value)).CommitAsync(null, Cancellation);
        AssertSame(value, (await table.UpdateAsync("created", _ => value, null, Cancellation)).Value);
        await _replica.Table("t", type).InsertAsync("inserted", value, Cancellation);
        await _replica.SyncAsync(Cancellation);
        foreach (var key in (string[])["put", "transaction", "created", "inserted"])
        {
            AssertSame(value, await GetAsync(table, key));
            AssertSame(value, (await _replica.Table("t", type).GetAsync(key, Cancellation))!.Value);
        }

        await table.PutAsync("first", create(), null, Cancellation);
        var first = With("new", 1, await StoredAsync("t", "first"));
        foreach (var (name, key, write) in await ChangesAsync(metadata, first, change))
        {
            await write();
            AssertSame(value, await GetAsync(TableOf<T>(metadata, name), key));
            Assert.Contains("\"new\":1", await StoredAsync(name, key), StringComparison.Ordinal);
        }
    }

    private async Task AssertPutsRejectedAsync<T>(string metadata, T value)
    {
        var table = TableOf<T>(metadata, "t");
        Func<Task>[] writes =
        [
            () => table.PutAsync("put", value, null, Cancellation),
            () => table.InsertAsync(value, null, Cancellation),
            () => table.UpdateAsync("put", _ => value, null, Cancellation),
            () => _client.Transaction().Then(table.PutOperation("put", value)).CommitAsync(null, Cancellation),
            () => _replica.Table("t", TypeOf<T>(metadata)).InsertAsync("put", value, Cancellation),
        ];

        await Assert.AllAsync(writes, write => Assert.ThrowsAsync<NotSupportedException>(write));
        await _replica.SyncAsync(Cancellation);
        Assert.Equal(0, await table.CountAsync(new(), null, Cancellation));
    }

    private async Task AssertChangesRejectedAsync<T, TException>(
        string metadata,
        string stored,
        Func<T, T> change,
        string reason
    )
        where TException : Exception
    {
        foreach (var (table, key, write) in await ChangesAsync(metadata, stored, change))
        {
            Assert.Contains(reason, (await Assert.ThrowsAsync<TException>(write)).Message, StringComparison.Ordinal);
            await _replica.SyncAsync(Cancellation);
            Assert.Equal(stored, Without("version", await StoredAsync(table, key)));
        }
    }

    /// <summary>Stores a row for each way to change one: an update, a resolution, and a device's patch.</summary>
    private async Task<(string Table, string Key, Func<Task> Write)[]> ChangesAsync<T>(
        string metadata,
        string stored,
        Func<T, T> change
    )
    {
        var (key, type) = ($"{Guid.NewGuid():N}", TypeOf<T>(metadata));
        await _node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", stored);
        await _node.SendAsync("PUT", $"/v1/tables/t/rows/device-{key}", stored);
        await _node.SendAsync("PUT", $"/v1/tables/c/rows/{key}", With("version", 1, stored));
        await _node.SendAsync("PUT", $"/v1/tables/c/rows/{key}", With("version", 2, stored));
        await _replica.SyncAsync(Cancellation);
        return [("t", key, UpdateAsync), ("c", key, ResolveAsync), ("t", $"device-{key}", PatchAsync)];

        Task UpdateAsync() => TableOf<T>(metadata, "t").UpdateAsync(key, row => change(row!), null, Cancellation);

        async Task ResolveAsync() =>
            Assert.True(
                await (
                    metadata == Reflection
                        ? _client.Conflicts.ResolveAsync<T>("c", key, all => change(all[0]), Cancellation)
                        : _client.Conflicts.ResolveAsync("c", key, type, all => change(all[0]), Cancellation)
                )
            );

        async Task PatchAsync()
        {
            var rows = _replica.Table("t", type);
            var read = (await rows.GetAsync($"device-{key}", Cancellation))!;
            await rows.PatchAsync(read, change(read.Value), Cancellation);
            await _replica.SyncAsync(Cancellation);
        }
    }
}
