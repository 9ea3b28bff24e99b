using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>A row type whose initializers, converters and derived types make an omitted value matter.</summary>
public abstract partial class AccountTests : NodeTests
{
    internal enum Stage
    {
        Open,
        Running,
    }

    private protected TableClient<Account> Accounts => Client.Table("t", AccountJson.Default.Account);

    private protected static JsonTypeInfo<T> TypeOf<T>(JsonSerializerOptions options)
    {
        options.MakeReadOnly(populateMissingResolver: true);
        return options.GetTypeInfo<T>();
    }

    private protected async Task StoreAsync(string json, TableDefinition? definition = null)
    {
        await Client.Tables.DefineAsync("t", definition ?? new TableDefinition(), cancellation: Cancellation);
        await Accounts.Rows.PutAsync("1", Encoding.UTF8.GetBytes(json.Replace('\'', '"')), cancellation: Cancellation);
    }

    private protected async Task<string> StoredAsync(string key = "1") =>
        (await Accounts.Rows.GetAsync(key, cancellation: Cancellation)).Row!.Text.Replace('"', '\'');

    internal sealed record Account
    {
        public bool Active { get; set; } = true;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        [JsonNumberHandling(JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString)]
        public int Credits { get; set; }

        public string? Plan { get; set; }

        [JsonPropertyName("state"), JsonConverter(typeof(JsonStringEnumConverter<Stage>))]
        public Stage Stage { get; set; }

        public Payment? Payment { get; set; }

        public List<Line> Lines { get; set; } = [];

        public Dictionary<string, string?>? Notes { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public ImmutableArray<int> Unused { get; set; }

        [JsonIgnore]
        public string Secret { get; set; } = "secret";
    }

    internal sealed record Member
    {
        public required string? Plan { get; set; }

        public bool Active { get; set; } = true;

        public List<Member>? Guests { get; set; }

        public Member? Host { get; set; }
    }

    internal sealed record Line(string Sku, DateTimeOffset At)
    {
        public Guid Id { get; set; } = Guid.NewGuid();

        public int Count { get; set; } = 1;
    }

    [JsonDerivedType(typeof(Card), "card")]
    [JsonDerivedType(typeof(Cash), "cash")]
    internal record Payment(int Amount);

    internal sealed record Cash(int Amount) : Payment(Amount);

    internal sealed record Card(int Amount) : Payment(Amount)
    {
        public string? Brand { get; set; } = "visa";
    }

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault
    )]
    [JsonSerializable(typeof(Account))]
    [JsonSerializable(typeof(Member))]
    internal sealed partial class AccountJson : JsonSerializerContext;
}
