using System.Collections.Immutable;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>One guard of one lock.</summary>
public readonly record struct NamedGuard(string Lock, Guard Guard)
{
    /// <summary>Whose guard it is, in <see cref="Handover.Relayed"/>; null elsewhere.</summary>
    public string? Site { get; init; }
}

/// <summary>
/// What a failover between two sites moves besides the rows. Each site has two rows of this form in <c>$sites</c>: its
/// own state, and the other site's offer. An offer is that site's state with its guards and subscriptions. It arrives
/// ahead of the changes, so that a forced failover finds it too.
/// </summary>
public sealed record Handover
{
    /// <summary>An offer is sent and stored whole, so it lists at most this many guards, and subscriptions.</summary>
    public const int MaxListed = 1000;

    /// <summary>Limits the lock names and prefixes in a list. Escaping can make them six times as long.</summary>
    private const int MaxListedBytes = 64 << 10;

    public static Handover None { get; } = new();

    /// <summary>Lower fences are from before the last switch, and can't write the rows that it moved.</summary>
    public long MinFence { get; init; }

    /// <summary>The same for the last switch in which this site was the standby, which moved all its rows.</summary>
    public long MinOwnFence { get; init; }

    /// <summary>When the site took over, in microseconds since 1970; 0 once it hands back.</summary>
    public long Since { get; init; }

    /// <summary>Its guards of the rows that it could write before it took over. A failback leaves them.</summary>
    public ImmutableArray<NamedGuard> Kept { get; init; } = [];

    /// <summary>In an offer: its guards of the tables that both sites share.</summary>
    public ImmutableArray<NamedGuard> Guards { get; init; } = [];

    /// <summary>In an offer: the guards of third sites, whose rows the sender may relay.</summary>
    public ImmutableArray<NamedGuard> Relayed { get; init; } = [];

    /// <summary>Whether it has more guards than it lists.</summary>
    public bool IsPartial { get; init; }

    /// <summary>In an offer: its subscriptions, while they deliver the other site's expiries.</summary>
    public ImmutableArray<string> Subscriptions { get; init; } = [];

    internal static ReadOnlySpan<byte> StatePrefix => "$handover/"u8;

    internal static ReadOnlySpan<byte> OfferPrefix => "$offer/"u8;

    public static byte[] StateKey(string site) => [.. StatePrefix, .. Encoding.UTF8.GetBytes(site)];

    public static byte[] OfferKey(string site) => [.. OfferPrefix, .. Encoding.UTF8.GetBytes(site)];

    public static Handover Of(Row? row) => row is null ? None : Read(row.Value.Span);

    /// <summary>The first guards that fit in one list.</summary>
    public static ImmutableArray<NamedGuard> Fit(IEnumerable<NamedGuard> guards)
    {
        var bytes = 0;
        return
        [
            .. guards
                .Take(MaxListed)
                .TakeWhile(one => (bytes += Encoding.UTF8.GetByteCount(one.Lock + one.Guard.Prefix)) <= MaxListedBytes),
        ];
    }

    /// <summary>Reads a row's value, which is empty if there is no row.</summary>
    public static Handover Read(ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return None;
        }

        var reader = new Utf8JsonReader(value);
        var row = JsonElement.ParseValue(ref reader);
        return new Handover
        {
            MinFence = row.GetProperty("minFence").GetInt64(),
            MinOwnFence = row.GetProperty("minOwnFence").GetInt64(),
            Since = row.GetProperty("since").GetInt64(),
            Kept = ReadGuards(row.GetProperty("kept")),
            Guards = ReadGuards(row.GetProperty("guards")),
            Relayed = row.TryGetProperty("relayed", out var relayed) ? ReadGuards(relayed) : [],
            IsPartial = row.GetProperty("isPartial").GetBoolean(),
            Subscriptions = [.. row.GetProperty("subscriptions").EnumerateArray().Select(static one => one.ToString())],
        };
    }

    public byte[] ToJson()
    {
        var json = new RowJson();
        json.Begin('{');
        json.Member("minFence", MinFence);
        json.Member("minOwnFence", MinOwnFence);
        json.Member("since", Since);
        WriteGuards(json, "kept", Kept);
        WriteGuards(json, "guards", Guards);
        if (!Relayed.IsEmpty)
        {
            WriteGuards(json, "relayed", Relayed);
        }

        json.Member("isPartial", IsPartial);
        json.Begin('[', "subscriptions");
        foreach (var name in Subscriptions)
        {
            json.Item(name);
        }

        json.End(']');
        json.End('}');
        return json.ToArray();
    }

    /// <summary>Whether this site's offers depend on a row of <c>$sites</c>.</summary>
    internal static bool DependsOn(ReadOnlySpan<byte> key) =>
        key.StartsWith(StatePrefix) || key.StartsWith(OfferPrefix) || key.SequenceEqual(SharedRows.FailoversKey);

    internal IEnumerable<NamedGuard> RelayedFrom(string site) =>
        Relayed.Where(one => one.Site == site).Select(static one => one with { Site = null });

    private static ImmutableArray<NamedGuard> ReadGuards(JsonElement list) =>
        [
            .. list.EnumerateArray()
                .Select(static one => new NamedGuard(
                    one.GetProperty("lock").ToString(),
                    new Guard(one.GetProperty("table").ToString(), one.GetProperty("prefix").ToString())
                )
                {
                    Site = one.TryGetProperty("site", out var site) ? site.ToString() : null,
                }),
        ];

    private static void WriteGuards(RowJson json, string member, ImmutableArray<NamedGuard> guards)
    {
        json.Begin('[', member);
        foreach (var one in guards)
        {
            json.Begin('{');
            json.Member("lock", one.Lock);
            json.Member("table", one.Guard.Table);
            json.Member("prefix", one.Guard.Prefix);
            if (one.Site is { } site)
            {
                json.Member("site", site);
            }

            json.End('}');
        }

        json.End(']');
    }
}
