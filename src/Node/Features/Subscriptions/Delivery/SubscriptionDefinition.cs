using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>How a push (a request to a webhook) renders its events.</summary>
internal enum EventFormat
{
    Json,
    CloudEvents,
    Debezium,
}

/// <summary>Where a subscription sends its events.</summary>
/// <param name="HeaderNames">The user's own headers. Their values are in <see cref="PushSecrets"/>.</param>
internal sealed record PushTarget(
    Uri Url,
    ImmutableArray<string> HeaderNames,
    TimeSpan Timeout,
    int Concurrency,
    int Max
);

/// <summary>What a subscription delivers, and how: its row in <see cref="SystemTables.Subscriptions"/>.</summary>
internal sealed record SubscriptionDefinition
{
    /// <summary>The names of the <see cref="EventFormat"/> values, in their order.</summary>
    public static readonly string[] Formats = ["json", "cloudevents", "debezium"];

    /// <summary>The changes that can be subscribed to.</summary>
    public static readonly ImmutableArray<ChangeOperation> Operations =
    [
        ChangeOperation.Insert,
        ChangeOperation.Update,
        ChangeOperation.Delete,
        ChangeOperation.Expire,
    ];

    public static readonly TimeSpan DefaultHold = TimeSpan.FromHours(96);

    /// <summary>The table; null for <c>kv</c> and all tables with a leader.</summary>
    public string? Table { get; init; }

    public string Prefix { get; init; } = "";

    /// <summary>The kinds of changes. Deletes include expiries.</summary>
    public ImmutableArray<ChangeOperation> On { get; init; } = Operations.Remove(ChangeOperation.Expire);

    /// <summary>Filters on the row after the change, or before a delete.</summary>
    public ImmutableArray<string> Where { get; init; } = [];

    /// <summary>An update counts only if it changes one of these columns.</summary>
    public ImmutableArray<string> Changed { get; init; } = [];

    /// <summary>Whether all events are delivered one at a time, and not only those of one key.</summary>
    public bool HasTotalOrder { get; init; }

    /// <summary>The column whose value orders events in place of the row's key; null for none.</summary>
    public string? By { get; init; }

    public bool IncludesOtherSites { get; init; }

    /// <summary>For how long it keeps the history of its unfinished events from being dropped.</summary>
    public TimeSpan Hold { get; init; } = DefaultHold;

    /// <summary>How long a worker may keep the events that it has taken, before their attempt fails.</summary>
    public TimeSpan ClaimFor { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The pauses between attempts. The default is the schedule that Standard Webhooks suggests.</summary>
    public ImmutableArray<TimeSpan> Retries { get; init; } =
    [.. ((int[])[5, 300, 1800, 7200, 18_000, 36_000, 50_400, 72_000, 86_400]).Select(SecondsOf)];

    /// <summary>
    /// Whether an event whose last attempt has failed holds up the later events of its key. Otherwise it becomes a dead
    /// letter, and they continue.
    /// </summary>
    public bool StopsOnFailure { get; init; }

    public EventFormat Format { get; init; }

    /// <summary>Whether Debezium's envelope adds the key to rows. For null, <c>Subscription</c> decides.</summary>
    public bool? KeyColumn { get; init; }

    /// <summary>The receiver; null when workers take the events.</summary>
    public PushTarget? Push { get; init; }

    public byte[] PrefixBytes() => Encoding.UTF8.GetBytes(Prefix);

    /// <summary>
    /// A hash of the options that assign events to lanes, the queues that are each delivered in order. When it changes,
    /// saved lane numbers are invalid.
    /// </summary>
    public ulong LaneRule() => XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(By ?? ""), seed: HasTotalOrder ? 1 : 0);

    /// <summary>Checks the columns that it names. A free table takes any JSON object, so all names fit.</summary>
    public ValidationError? CheckColumns(TableDefinition table)
    {
        if (RowFilter.Bind(Where.Select(Core.Tables.Where.Parse)!, table, out _) is { } unfit)
        {
            return new ValidationError("where", $"names {unfit.Path}, which {unfit.Detail}");
        }

        var named = Changed.Select(static column => (Member: "changed", Column: (string?)column));
        foreach (var (member, column) in named.Append(("by", By)))
        {
            if (column is not null && !table.IsFree && table.IndexOf(column) < 0)
            {
                return new ValidationError(member, $"names {column}, which {table.UnknownColumn(column).Detail}");
            }
        }

        return null;
    }

    public static string NameOf(ChangeOperation operation) =>
        operation switch
        {
            ChangeOperation.Insert => "insert",
            ChangeOperation.Update => "update",
            ChangeOperation.Expire => "expire",
            _ => "delete",
        };

    public static ImmutableArray<ChangeOperation> OperationsOf(IEnumerable<string> names) =>
        Operations.RemoveAll(operation => !names.Contains(NameOf(operation)));

    public static SubscriptionDefinition Read(ReadOnlyMemory<byte> row)
    {
        var stored = JsonSerializer.Deserialize(row.Span, SubscriptionJson.Default.StoredSubscription)!;
        return new SubscriptionDefinition
        {
            Table = stored.Table,
            Prefix = stored.Prefix ?? "",
            On = OperationsOf(stored.On),
            Where = [.. stored.Where ?? []],
            Changed = [.. stored.Changed ?? []],
            HasTotalOrder = stored.Order == "total",
            By = stored.By,
            IncludesOtherSites = stored.Origin == "any",
            Hold = TimeOf(stored.Hold),
            ClaimFor = TimeOf(stored.ClaimFor),
            Retries = [.. stored.Retries.Select(TimeOf)],
            StopsOnFailure = stored.OnFailure == "stop",
            Format = (EventFormat)Array.IndexOf(Formats, stored.Format),
            KeyColumn = stored.KeyColumn,
            Push = stored.Push is { } push
                ? new PushTarget(
                    UrlText.Parse(push.Url),
                    [.. push.Headers.Keys],
                    TimeOf(push.Timeout),
                    push.Concurrency,
                    push.Most
                )
                : null,
        };
    }

    /// <summary>Writes it as it is stored and displayed, with all defaults and without any secret.</summary>
    public byte[] ToJson()
    {
        var stored = new StoredSubscription(
            Table,
            Prefix.Length > 0 ? Prefix : null,
            [.. On.Select(NameOf)],
            Where.IsEmpty ? null : [.. Where],
            Changed.IsEmpty ? null : [.. Changed],
            HasTotalOrder ? "total" : "key",
            By,
            IncludesOtherSites ? "any" : "own",
            Duration.Format(Hold),
            Duration.Format(ClaimFor),
            [.. Retries.Select(Duration.Format)],
            StopsOnFailure ? "stop" : "dead",
            Formats[(int)Format],
            KeyColumn,
            Push is null
                ? null
                : new StoredPush(
                    Push.Url.OriginalString,
                    Push.HeaderNames.ToDictionary(static name => name, static string? (_) => null),
                    Duration.Format(Push.Timeout),
                    Push.Concurrency,
                    Push.Max
                )
        );
        return JsonText.Write(json =>
            JsonSerializer.Serialize(json, stored, SubscriptionJson.Default.StoredSubscription)
        );
    }

    private static TimeSpan SecondsOf(int seconds) => TimeSpan.FromSeconds(seconds);

    private static TimeSpan TimeOf(string text) =>
        Duration.TryParse(text, out var time)
            ? time
            : throw new ExpectationException($"'{text}' is not a valid stored duration");
}

internal sealed record StoredSubscription(
    string? Table,
    string? Prefix,
    string[] On,
    string[]? Where,
    string[]? Changed,
    string Order,
    string? By,
    string Origin,
    string Hold,
    string ClaimFor,
    string[] Retries,
    string OnFailure,
    string Format,
    bool? KeyColumn,
    StoredPush? Push
);

/// <summary>A push as JSON. The headers' secret values are stored elsewhere. <c>Most</c> is <c>Max</c>.</summary>
internal sealed record StoredPush(
    string Url,
    Dictionary<string, string?> Headers,
    string Timeout,
    int Concurrency,
    int Most
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(StoredSubscription))]
[JsonSerializable(typeof(PushSecrets))]
[JsonSerializable(typeof(DeadLetter))]
[JsonSerializable(typeof(SubscriptionOwner))]
internal sealed partial class SubscriptionJson : JsonSerializerContext;
