using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>An older version of the type has written the rows, so they lack some of its fields.</summary>
public sealed partial class AbsentFieldTests : AccountTests
{
    private static readonly JsonSerializerOptions[] _settings =
    [
        JsonSerializerOptions.Web,
        TreeJson.Default.Options,
        new(JsonSerializerOptions.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault },
        new(JsonSerializerOptions.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull },
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Random_updates_add_exactly_the_fields_that_they_change(bool hasColumns)
    {
        var random = new Random(125);
        var definition = hasColumns ? new TableDefinition { Columns = [new("child", ColumnType.Object)] } : null;
        for (var round = 0; round < 80; round++)
        {
            var trees = Client.Table("t", TypeOf<Tree>(_settings[round % _settings.Length]));
            var row = new JsonObject { ["child"] = Generate(random, "r", depth: 2) };
            var old = Fields(row).ToDictionary();
            await StoreAsync(row.ToJsonString(), definition);
            var (meant, changed) = ("", new HashSet<string>());
            Tree Change(Tree? tree)
            {
                changed.UnionWith(Mutate(random, tree!.Child!));
                meant = JsonSerializer.Serialize(tree);
                return tree;
            }

            _ =
                round % 3 == 0
                    ? await trees.TryUpdateAsync("1", Change, null, Cancellation)
                    : await trees.UpdateAsync("1", Change, null, Cancellation);

            var stored = Fields(JsonNode.Parse((await StoredAsync()).Replace('\'', '"'))).ToDictionary();
            Assert.Equal(meant, JsonSerializer.Serialize((await trees.GetAsync("1", null, Cancellation)).Row!.Value));
            Assert.Equal(
                old.ExceptBy(changed, one => one.Key).OrderBy(one => one.Key),
                stored.ExceptBy(changed, one => one.Key).OrderBy(one => one.Key)
            );
        }
    }

    [Fact]
    public async Task Generated_value_is_stored_without_the_fields_beside_it()
    {
        await StoreAsync("{'name':'a'}");
        var table = Client.Table("t", TypeOf<Document>(JsonSerializerOptions.Web));

        var id = (await table.UpdateAsync("1", one => one! with { Name = "b" }, null, Cancellation)).Value.Meta.Id;

        Assert.Equal($"{{'name':'b','meta':{{'id':'{id}'}}}}", await StoredAsync());
    }

    [Fact]
    public async Task Required_null_is_stored_without_the_fields_beside_it()
    {
        await StoreAsync("{'plan':'a','host':{'plan':'b'}}");
        var members = Client.Table("t", AccountJson.Default.Member);

        await members.UpdateAsync("1", one => one! with { Host = one.Host! with { Plan = null } }, null, Cancellation);

        Assert.Equal("{'plan':'a','host':{'plan':null}}", await StoredAsync());
    }

    [Fact]
    public async Task New_object_gets_the_fields_that_its_constructor_needs()
    {
        await StoreAsync("{}");
        var table = Client.Table("t", TypeOf<Shelf>(JsonSerializerOptions.Web));

        await table.UpdateAsync("1", one => new() { Box = one!.Box with { Size = 2 } }, null, Cancellation);

        Assert.Equal(new Box("a", 2), (await table.GetAsync("1", null, Cancellation)).Row!.Value.Box);
    }

    [Fact]
    public async Task Added_element_has_all_its_fields_beside_a_changed_one()
    {
        await StoreAsync("{'items':[{'name':'a'}]}");
        var trees = Client.Table("t", TypeOf<Tree>(_settings[3]));

        await trees.UpdateAsync(
            "1",
            one => one! with { Items = [new() { Name = "b" }, one.Items![0] with { Count = 1 }] },
            null,
            Cancellation
        );

        Assert.Equal(
            "{'items':[{'name':'b','count':0,'on':true,'style':{'size':3,'bold':false}},{'name':'a','count':1}]}",
            await StoredAsync()
        );
    }

    [Theory]
    [InlineData("{'name':'a'}")]
    [InlineData("{'name':'a','count':0}")]
    public async Task Element_that_replaces_another_has_all_its_fields(string old)
    {
        await StoreAsync($"{{'items':[{old}]}}");
        var trees = Client.Table("t", TypeOf<Tree>(_settings[3]));

        await trees.UpdateAsync("1", one => one! with { Items = [new() { Name = "b" }] }, null, Cancellation);

        Assert.Equal(
            "{'items':[{'name':'b','count':0,'on':true,'style':{'size':3,'bold':false}}]}",
            await StoredAsync()
        );
    }

    [Fact]
    public async Task Element_with_another_key_is_new_although_other_text_is_equal()
    {
        await StoreAsync("{'items':[{'name':'a','note':'n'}]}");
        var trees = Client.Table("t", TypeOf<Tree>(_settings[3]));

        await trees.UpdateAsync(
            "1",
            one => one! with { Items = [new() { Name = "b", Note = "n" }] },
            null,
            Cancellation
        );

        Assert.Contains("'count':0,'on':true", await StoredAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Date_from_an_initializer_is_stored_unless_it_means_not_set()
    {
        await StoreAsync("{'name':'a'}");

        await Client.Table<Visit>("t").UpdateAsync("1", one => one! with { Name = "b" }, null, Cancellation);

        Assert.Equal("{'name':'b','day':'2027-01-03'}", await StoredAsync());
    }

    private static JsonObject Generate(Random random, string name, int depth)
    {
        var tree = new JsonObject { ["name"] = name };
        Maybe(tree, "count", () => random.Next(2));
        Maybe(tree, "on", () => random.Next(2) == 0);
        Maybe(tree, "note", () => random.Next(2) == 0 ? null : "text");
        Maybe(tree, "style", () => new JsonObject());
        if (tree["style"] is JsonObject style)
        {
            Maybe(style, "size", () => random.Next(4));
            Maybe(style, "bold", () => random.Next(2) == 0);
        }

        if (depth > 0)
        {
            Maybe(tree, "child", () => Below("c"));
            Maybe(tree, "items", () => new JsonArray(Below("0"), Below("1"), Below("2")));
            Maybe(tree, "map", () => new JsonObject { ["k"] = Below("k") });
        }

        return tree;

        JsonObject Below(string suffix) => Generate(random, name + suffix, depth - 1);

        void Maybe(JsonObject parent, string field, Func<JsonNode?> value)
        {
            if (random.Next(2) == 0)
            {
                parent[field] = value();
            }
        }
    }

    /// <summary>Changes random fields, which it returns, and reorders lists.</summary>
    private static List<string> Mutate(Random random, Tree tree)
    {
        (string Field, Action Change)[] changes =
        [
            ("count", () => tree.Count = 1 - tree.Count),
            ("on", () => tree.On = !tree.On),
            ("note", () => tree.Note = tree.Note is null ? "new" : null),
            ("size", () => tree.Style.Size = tree.Style.Size == 0 ? 3 : 0),
            ("bold", () => tree.Style.Bold = !tree.Style.Bold),
        ];
        var chosen = Array.FindAll(changes, _ => random.Next(6) == 0);
        Array.ForEach(chosen, one => one.Change());
        tree.Items?.Reverse(0, random.Next(4));
        Tree?[] below = [tree.Child, tree.Map?["k"], .. tree.Items ?? []];
        return
        [
            .. chosen.Select(one => $"{tree.Name}.{one.Field}"),
            .. below.OfType<Tree>().SelectMany(one => Mutate(random, one)),
        ];
    }

    /// <summary>All simple values, each under the name of its tree, which does not depend on a list's order.</summary>
    private static IEnumerable<(string Field, string Value)> Fields(JsonNode? node, string owner = "") =>
        node switch
        {
            JsonArray list => list.SelectMany(one => Fields(one)),
            _ => node!
                .AsObject()
                .SelectMany(one =>
                    one.Value is JsonObject or JsonArray
                        ? Fields(one.Value, (string?)node["name"] ?? owner)
                        : [($"{(string?)node["name"] ?? owner}.{one.Key}", one.Value?.ToJsonString() ?? "null")]
                ),
        };

    internal sealed record Tree
    {
        public string? Name { get; set; }

        public int Count { get; set; }

        public bool On { get; set; } = true;

        public string? Note { get; set; }

        public Style Style { get; set; } = new();

        public Tree? Child { get; set; }

        public List<Tree>? Items { get; set; }

        public Dictionary<string, Tree>? Map { get; set; }
    }

    internal sealed record Style
    {
        public int Size { get; set; } = 3;

        public bool Bold { get; set; }
    }

    private sealed record Document(string Name, DateTime VerifiedAt)
    {
        public Meta Meta { get; init; } = new();
    }

    private sealed record Meta(bool Hidden = false)
    {
        public Guid Id { get; init; } = Guid.NewGuid();
    }

    private sealed record Visit(string Name, DateTime Seen)
    {
        public DateOnly Day { get; init; } = new(2027, 1, 3);

        public DateTimeOffset Ends { get; init; } = DateTimeOffset.MaxValue;
    }

    private sealed record Shelf
    {
        public Box Box { get; init; } = new("a", 1);
    }

    private sealed record Box(string Label, int Size)
    {
        public string Label { get; } = Label ?? throw new ArgumentNullException(nameof(Label));
    }

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    [JsonSerializable(typeof(Tree))]
    private sealed partial class TreeJson : JsonSerializerContext;
}
