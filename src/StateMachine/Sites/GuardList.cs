using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>One guard of one lock.</summary>
public readonly record struct NamedGuard(string Lock, Guard Guard)
{
    internal static ImmutableArray<NamedGuard> ReadAll(JsonElement list) =>
        [
            .. list.EnumerateArray()
                .Select(static one => new NamedGuard(
                    one.GetProperty("lock").ToString(),
                    new Guard(one.GetProperty("table").ToString(), one.GetProperty("prefix").ToString())
                )),
        ];

    internal static void WriteAll(RowJson json, string member, ImmutableArray<NamedGuard> guards)
    {
        json.Begin('[', member);
        foreach (var one in guards)
        {
            json.Begin('{');
            json.Member("lock", one.Lock);
            json.Member("table", one.Guard.Table);
            json.Member("prefix", one.Guard.Prefix);
            json.End('}');
        }

        json.End(']');
    }
}

/// <summary>
/// The guards that a site had at one point of its log. Other sites relay the list as they relay its rows, so a site can
/// have several lists of the same origin, for different tables and of different ages.
/// </summary>
public sealed record GuardList
{
    /// <summary>The origin of a relayed list; null in the origin's own offer.</summary>
    public string? Site { get; init; }

    /// <summary>The origin's site id, which changes when it is restored or replaced.</summary>
    public string? History { get; init; }

    /// <summary>The origin's histories that are known to have ended before this one.</summary>
    public ImmutableArray<string> Replaces { get; init; } = [];

    /// <summary>How many sites have relayed it.</summary>
    public int Hops { get; init; }

    /// <summary>The origin's position. The time comes first, because a rollback repeats revisions.</summary>
    public (long Time, long Revision) AsOf { get; init; }

    /// <summary>The tables for which the list is complete, and so replaces older lists.</summary>
    public ImmutableArray<string> Tables { get; init; } = [];

    public ImmutableArray<NamedGuard> Guards { get; init; } = [];

    /// <summary>
    /// Removes from one origin's lists what newer ones replace or repeat. Positions of different histories can't be
    /// compared, so each history keeps its guards unless another one is known to have followed it.
    /// </summary>
    public static List<GuardList> Newest(IEnumerable<GuardList> lists)
    {
        var all = lists.ToList();
        return
        [
            .. all.Select(WithoutReplaced)
                .GroupBy(static list => list.History)
                .OrderBy(static history => history.Key, StringComparer.Ordinal)
                .SelectMany(static history => NewestOfHistory(history)),
        ];

        GuardList WithoutReplaced(GuardList old)
        {
            // Sites can disagree on the order if an old cluster has returned. Extra guards are then the safer error.
            var replaced = all.Where(one => Follows(one, old) && !Follows(old, one))
                .SelectMany(static one => one.Tables)
                .ToHashSet();
            return old.Only(table => !replaced.Contains(table));
        }

        bool Follows(GuardList later, GuardList earlier) =>
            all.Exists(one => one.History == later.History && one.Replaces.Contains(earlier.History!));
    }

    private static List<GuardList> NewestOfHistory(IEnumerable<GuardList> lists)
    {
        var (newest, complete, listed) = (new List<GuardList>(), new HashSet<string>(), new HashSet<NamedGuard>());
        foreach (var list in lists.OrderByDescending(static one => one.AsOf).ThenBy(static one => one.Hops))
        {
            var rest = list.Only(table => !complete.Contains(table));
            if (!rest.Tables.IsEmpty || !listed.IsSupersetOf(rest.Guards))
            {
                newest.Add(rest);
                complete.UnionWith(rest.Tables);
                listed.UnionWith(rest.Guards);
            }
        }

        return newest;
    }

    /// <summary>The part that concerns some tables.</summary>
    public GuardList Only(Func<string, bool> includes) =>
        this with
        {
            Tables = [.. Tables.Where(includes)],
            Guards = [.. Guards.Where(one => includes(one.Guard.Table))],
        };

    internal static GuardList Read(JsonElement list) =>
        new()
        {
            Site = list.TryGetProperty("site", out var site) ? site.ToString() : null,
            History = list.TryGetProperty("history", out var history) ? history.ToString() : null,
            Replaces = ReadReplaces(list),
            Hops = list.GetProperty("hops").GetInt32(),
            AsOf = (list.GetProperty("time").GetInt64(), list.GetProperty("revision").GetInt64()),
            Tables = [.. list.GetProperty("tables").EnumerateArray().Select(static one => one.ToString())],
            Guards = NamedGuard.ReadAll(list.GetProperty("guards")),
        };

    internal static ImmutableArray<string> ReadReplaces(JsonElement parent) =>
        parent.TryGetProperty("replaces", out var ids)
            ? [.. ids.EnumerateArray().Select(static one => one.ToString())]
            : [];

    internal static void WriteReplaces(RowJson json, ImmutableArray<string> ids)
    {
        if (ids.IsEmpty)
        {
            return;
        }

        json.Begin('[', "replaces");
        foreach (var id in ids)
        {
            json.Item(id);
        }

        json.End(']');
    }

    internal void Write(RowJson json, string? member = null)
    {
        json.Begin('{', member);
        json.Member("site", Site);
        json.Member("history", History);
        WriteReplaces(json, Replaces);
        json.Member("hops", Hops);
        json.Member("time", AsOf.Time);
        json.Member("revision", AsOf.Revision);
        json.Begin('[', "tables");
        foreach (var table in Tables)
        {
            json.Item(table);
        }

        json.End(']');
        NamedGuard.WriteAll(json, "guards", Guards);
        json.End('}');
    }
}
