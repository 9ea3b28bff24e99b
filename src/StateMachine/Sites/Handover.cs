using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// The lock and subscription state that two sites need for a failover between them. At the site us, the table
/// <c>$sites</c> has two such rows for the site eu:
/// <code>
/// $handover/eu  written when the role of us changes: which fences us rejects, and since when it serves for eu
/// $offer/eu     received from eu: its row $handover/us, plus its guards and subscriptions
/// </code>
/// A site sends its offer ahead of its writes, so a forced failover has the guards of all rows that have arrived.
/// </summary>
public sealed record Handover
{
    /// <summary>An offer is sent and stored whole, so it lists at most this many guards, and subscriptions.</summary>
    public const int MaxListed = GuardLimit.MaxCount;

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
    public GuardList Own { get; init; } = new();

    public ImmutableArray<NamedGuard> Guards => Own.Guards;

    /// <summary>In an offer: the guards of third sites, whose rows the sender may relay.</summary>
    public ImmutableArray<GuardList> Relayed { get; init; } = [];

    /// <summary>Whether it has more guards than it lists.</summary>
    public bool IsPartial { get; init; }

    /// <summary>In an offer: its subscriptions, while they deliver the other site's expiries.</summary>
    public ImmutableArray<string> Subscriptions { get; init; } = [];

    /// <summary>In a stored offer: the position of the page that brought it. The offer is at least as new.</summary>
    public (long Time, long Revision) Seen { get; init; }

    /// <summary>In a stored offer: the ids that the receiver has seen its sender use before the current one.</summary>
    public ImmutableArray<string> Replaces { get; init; } = [];

    internal static ReadOnlySpan<byte> StatePrefix => "$handover/"u8;

    public static ReadOnlySpan<byte> OfferPrefix => "$offer/"u8;

    public static byte[] StateKey(string site) => [.. StatePrefix, .. Encoding.UTF8.GetBytes(site)];

    public static byte[] OfferKey(string site) => [.. OfferPrefix, .. Encoding.UTF8.GetBytes(site)];

    public static Handover Of(Row? row) => row is null ? None : Read(row.Value.Span);

    /// <summary>The first guards that fit in one list.</summary>
    public static ImmutableArray<NamedGuard> Fit(IEnumerable<NamedGuard> guards) =>
        [.. GuardLimit.Fit(guards, static one => one.Lock + one.Guard.Prefix)];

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
            Kept = NamedGuard.ReadAll(row.GetProperty("kept")),
            Own = GuardList.Read(row.GetProperty("own")),
            Relayed = [.. row.GetProperty("relayed").EnumerateArray().Select(GuardList.Read)],
            IsPartial = row.GetProperty("isPartial").GetBoolean(),
            Subscriptions = [.. row.GetProperty("subscriptions").EnumerateArray().Select(static one => one.ToString())],
            Seen = row.TryGetProperty("seen", out var seen)
                ? (seen.GetProperty("time").GetInt64(), seen.GetProperty("revision").GetInt64())
                : default,
            Replaces = GuardList.ReadReplaces(row),
        };
    }

    /// <summary>Whether a stored offer is a received one plus <see cref="Seen"/>, without parsing either.</summary>
    public static bool IsCopy(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> received) =>
        received.IsEmpty
            ? stored.IsEmpty
            : stored.StartsWith(received[..^1]) && stored[(received.Length - 1)..].StartsWith(",\"seen\":"u8);

    public byte[] ToJson()
    {
        var json = new RowJson();
        json.Begin('{');
        json.Member("minFence", MinFence);
        json.Member("minOwnFence", MinOwnFence);
        json.Member("since", Since);
        NamedGuard.WriteAll(json, "kept", Kept);
        Own.Write(json, "own");
        json.Begin('[', "relayed");
        foreach (var list in Relayed)
        {
            list.Write(json);
        }

        json.End(']');
        json.Member("isPartial", IsPartial);
        json.Begin('[', "subscriptions");
        foreach (var name in Subscriptions)
        {
            json.Item(name);
        }

        json.End(']');
        if (Seen != default)
        {
            json.Begin('{', "seen");
            json.Member("time", Seen.Time);
            json.Member("revision", Seen.Revision);
            json.End('}');
        }

        GuardList.WriteReplaces(json, Replaces);
        json.End('}');
        return json.ToArray();
    }

    /// <summary>Whether this site's offers depend on a row of <c>$sites</c>.</summary>
    internal static bool DependsOn(ReadOnlySpan<byte> key) =>
        key.StartsWith(StatePrefix)
        || key.StartsWith(OfferPrefix)
        || key.SequenceEqual(SharedRows.FailoversKey)
        || key.SequenceEqual(SharedRows.LocalSiteKey);

    /// <summary>All guards in the offer of a site, each list with its origin.</summary>
    public IEnumerable<GuardList> Lists(string sender) =>
        Relayed.Prepend(Own with { Site = sender, Replaces = Replaces });
}
