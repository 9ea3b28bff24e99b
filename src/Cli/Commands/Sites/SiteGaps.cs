using System.Text;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>A difference that a client notices when it moves to another site; one line of <c>site check</c>.</summary>
/// <remarks>Its name begins with the kind of the object, as in <c>index/orders/by-day</c>.</remarks>
internal sealed record SiteGap(string State, string Name, string? Detail = null)
{
    public const string Missing = "missing",
        Differs = "differs",
        Note = "note",
        Created = "created";

    /// <summary>Copies the object; null if an operator must act.</summary>
    internal Func<Task>? Create { get; init; }

    /// <summary>Whether shared tables would lose events or protection, or their reads would fail.</summary>
    internal bool ConcernsSharedRows { get; init; }

    /// <summary>Whether the sites disagree on who may do what. Neither side is known to be the current one.</summary>
    internal bool ConcernsAccess => State == Differs && Name.Split('/')[0] is "token" or "role" or "issuer";

    [JsonIgnore]
    public bool IsOpen => State is Missing or Differs;

    /// <summary>What to do about the open gaps. It never suggests skipping one that may be a revocation.</summary>
    internal static string HintFor(List<SiteGap> open)
    {
        var create = open.Exists(static gap => gap.Create is not null)
            ? "Add --create to copy the missing objects where possible. "
            : "";
        return open.Exists(static gap => gap.ConcernsAccess || gap.Name.Split('/')[0] == "revocation")
            ? $"{create}Apply each revocation and restriction at both sites. Skipping one with --ignore undoes it."
            : $"{create}Add --ignore NAME to skip an object that only one site needs.";
    }
}

/// <summary>
/// Finds what the source site has and the target site lacks. Each <c>Of</c> method compares one object or kind of
/// objects, and returns null for no gap. A gap's <c>Create</c> replaces no definition but its own unfinished copy.
/// </summary>
internal sealed class SiteGaps(SiteContents source, SiteContents target, DateTimeOffset now, CancellationToken stop)
{
    /// <summary>The prefix of a copy that is yet to be paused. It selects no rows.</summary>
    private const string UnfinishedPrefix = "$unfinished-copy-of-site-check/";

    /// <summary>These select a subscription's events. Its receiver and its timing may differ between regions.</summary>
    private static readonly string[] _selection = ["table", "prefix", "on", "where", "changed"];

    /// <summary>The gaps in the order in which they can be created: a subscription needs its table and owner.</summary>
    public List<SiteGap> Find()
    {
        SiteGap?[] found =
        [
            .. source.Tables.Select(OfTable),
            .. source.Indexes.SelectMany(table => table.Select(index => OfIndex(table.Key, index))),
            .. new AccessGaps(source, target, now, stop).Find(),
            .. source.Subscriptions.Select(OfSubscription),
            .. source.Subscriptions.Select(OfDeadLetters),
            .. OfLocks(),
            .. OfLeases(),
        ];
        return [.. found.OfType<SiteGap>()];
    }

    /// <param name="table">Null for any table.</param>
    private bool IsShared(string? table) =>
        source.Tables.Any(one => (table ?? one.Name) == one.Name && one.Sites?.Contains(target.Name) == true);

    private SiteGap? OfTable(TableDefinition table)
    {
        var (name, there) = ($"table/{table.Name}", target.Tables.FirstOrDefault(one => one.Name == table.Name));
        if (table.Sites?.Contains(target.Name) == true)
        {
            return there?.Sites?.Contains(source.Name) == true
                ? null
                : new(SiteGap.Missing, name, $"{target.Name} does not share it: see 'raftctl site list' there")
                {
                    ConcernsSharedRows = true,
                };
        }

        var stays = $"it is not shared with {target.Name}, so its rows stay at {source.Name}";
        if (there is not null)
        {
            var lacking = (table.Columns ?? [])
                .Select(static column => column.Name)
                .Except((there.Columns ?? table.Columns ?? []).Select(static column => column.Name))
                .ToList();
            if (lacking.Count > 0)
            {
                return new(SiteGap.Differs, name, $"{target.Name} lacks the columns {string.Join(", ", lacking)}");
            }

            return table is { Name: "kv", Rows: 0 } ? null : new(SiteGap.Note, name, stays);
        }

        var ifAbsent = new WriteOptions { When = Precondition.Absent };
        return new(SiteGap.Missing, name, stays)
        {
            Create = table.Sites is null
                ? () => target.Client.Tables.DefineAsync(table.Name!, table with { Revision = null }, ifAbsent, stop)
                : null,
        };
    }

    private SiteGap? OfIndex(string table, IndexInfo index)
    {
        var definition = new IndexDefinition(index.Columns) { Unique = index.Unique };
        var gap = new SiteGap(SiteGap.Missing, $"index/{table}/{index.Name}")
        {
            ConcernsSharedRows = IsShared(table),
            Create = () => target.Client.Table(table).Indexes.EnsureAsync(index.Name, definition, stop),
        };
        return target.Indexes[table].FirstOrDefault(one => one.Name == index.Name) switch
        {
            _ when index.State == IndexState.Failed => new(SiteGap.Note, gap.Name, $"it has failed at {source.Name}"),
            null => gap,
            var there when there.Unique != index.Unique || !there.Columns.SequenceEqual(index.Columns) => gap with
            {
                State = SiteGap.Differs,
                Detail = $"drop it at {target.Name} to have it copied",
                Create = null,
            },
            { State: IndexState.Ready } => null,
            var there => gap with { Detail = $"its state at {target.Name} was {WireWords.Of(there.State)}" },
        };
    }

    /// <summary>A failover moves the guards on shared tables, up to a limit. All others stay behind.</summary>
    private List<SiteGap> OfLocks()
    {
        var (gaps, guardsSoFar) = (new List<SiteGap>(), 0);
        var all = source.GuardingLocks.SelectMany(one =>
            one.Guard.Where(guard => IsShared(guard.Table)).Select(guard => one.Name + guard.Prefix)
        );
        var guardsThatFit = GuardLimit.Fit(all, static text => text).Count;
        var guardsThere = target.GuardingLocks.ToDictionary(static one => one.Name, static one => one.Guard);
        foreach (var one in source.GuardingLocks)
        {
            var shared = one.Guard.Where(guard => IsShared(guard.Table)).ToList();
            guardsSoFar += shared.Count;
            if (shared.Count > 0 && guardsSoFar > guardsThatFit)
            {
                var why =
                    $"a failover moves only {GuardLimit.MaxCount} lock guards, or {GuardLimit.MaxBytes >> 10} KiB: "
                    + "drop unused ones";
                gaps.Add(new(SiteGap.Missing, $"lock/{one.Name}", why) { ConcernsSharedRows = true });
            }
            else if (one.Guard.Except(shared).Except(guardsThere.GetValueOrDefault(one.Name, [])).Any())
            {
                var why =
                    $"the lock's guards on unshared tables stay at {source.Name}: acquire the lock at "
                    + $"{target.Name} with the same guards";
                gaps.Add(new(SiteGap.Note, $"lock/{one.Name}", why));
            }
        }

        return gaps;
    }

    private IEnumerable<SiteGap> OfLeases()
    {
        var tables = source.Leases.SelectMany(static lease => lease.Rows).Select(static row => row.Table).Distinct();
        foreach (var table in tables.Where(IsShared))
        {
            var why =
                $"it has rows on clients' leases of {source.Name}, which still expire there and delete them: "
                + $"after the switch, write the rows again with a lease of {target.Name}";
            yield return new(SiteGap.Note, $"leases/{table}", why);
        }

        foreach (
            var id in source.Leases.Select(static one => one.Id).Intersect(target.Leases.Select(static one => one.Id))
        )
        {
            var why =
                $"{target.Name} has another lease with this id, which a client that moves there would renew: "
                + "replace one of the two with a new lease";
            yield return new(SiteGap.Note, FormattableString.Invariant($"lease/{id}"), why);
        }

        if (source.HasMoreLeases)
        {
            var why = $"{source.Name} has too many to check: clients' leases still expire there, and delete their rows";
            yield return new(SiteGap.Note, "leases", why);
        }
    }

    private SiteGap? OfDeadLetters(SubscriptionStatus subscription) =>
        subscription.Dead == 0
            ? null
            : new(SiteGap.Note, $"subscription/{subscription.Name}", $"its dead letters stay at {source.Name}");

    private SiteGap? OfSubscription(SubscriptionStatus subscription)
    {
        var gap = new SiteGap(SiteGap.Missing, $"subscription/{subscription.Name}")
        {
            ConcernsSharedRows = IsShared(subscription.Definition.Table),
        };
        var there = target.Subscriptions.FirstOrDefault(one => one.Name == subscription.Name);
        var isUnfinished =
            subscription.State == SubscriptionState.Paused && there?.Definition.Prefix == UnfinishedPrefix;
        if (there is not null && !isUnfinished)
        {
            var (ours, theirs) = (DefinitionOf(subscription), DefinitionOf(there));
            if (Array.Find(_selection, member => !JsonNode.DeepEquals(ours[member], theirs[member])) is { } other)
            {
                return gap with { State = SiteGap.Differs, Detail = $"its setting '{other}' differs at {target.Name}" };
            }

            return (subscription.State, there.State) switch
            {
                (SubscriptionState.Active, not SubscriptionState.Active) => gap with
                {
                    State = SiteGap.Differs,
                    Detail = $"it is paused or lost at {target.Name}",
                },
                // Only a note, because a difference would stop a failover.
                _ when AdmitsMoreWorkers(there, subscription) => new(
                    SiteGap.Note,
                    gap.Name,
                    $"only its owner {subscription.Owner} and writers may take its events at {source.Name}, but any "
                        + $"reader might at {target.Name}: name the owner there with 'raftctl subscription create "
                        + "--or-change --owner'"
                ),
                // No event is lost, so this must not stop a failover.
                (SubscriptionState.Paused, SubscriptionState.Active) => new(
                    SiteGap.Note,
                    gap.Name,
                    $"it is paused at {source.Name}, but active at {target.Name}"
                ),
                _ => null,
            };
        }

        return subscription.Definition switch
        {
            { Origin: SubscriptionOrigin.Any } when gap.ConcernsSharedRows => gap with
            {
                State = SiteGap.Note,
                Detail =
                    "it has --origin any, so a copy would deliver each event twice: create it only after "
                    + $"{source.Name} is lost",
            },
            { Push: not null } => gap with
            {
                Detail = $"a webhook's secret and headers can't be read: create it at {target.Name} with them",
            },
            _ => gap with
            {
                Create = () => CopyAsync(subscription),
                Detail = OwnerOfCopy(subscription) is { } owner
                    ? $"only its owner {owner} and writers may take the copy's events"
                    : null,
            },
        };
    }

    /// <summary>
    /// The owner to name, which keeps other readers out of the copy; null for none. An exclusive owner counts even if
    /// it is a revoked token or a user of an issuer.
    /// </summary>
    private string? OwnerOfCopy(SubscriptionStatus subscription) =>
        subscription.Exclusive || IsTokenBelowAdmin(subscription.Owner) ? subscription.Owner : null;

    /// <summary>The copy of a writer's subscription is exclusive, which is no reason to restrict the original.</summary>
    private bool AdmitsMoreWorkers(SubscriptionStatus there, SubscriptionStatus here) =>
        here.Exclusive && !there.Exclusive && !(there.Owner == here.Owner && IsTokenBelowAdmin(here.Owner));

    private bool IsTokenBelowAdmin(string? name) =>
        source.Tokens.Any(token => token.Info.Name == name && token.Info.Role != TokenRole.Admin);

    private async Task CopyAsync(SubscriptionStatus subscription)
    {
        // The copy begins with the next change, and must not get the administrator's rights in place of its owner's.
        var definition = DefinitionOf(subscription);
        _ = definition.Remove("from");
        if (OwnerOfCopy(subscription) is { } owner)
        {
            definition["owner"] = owner;
        }

        var copy = target.Client.Subscriptions[subscription.Name];
        if (subscription.State == SubscriptionState.Paused)
        {
            // A new subscription is always active, so the copy selects its rows only once it is paused.
            var unfinished = definition.DeepClone();
            unfinished["prefix"] = UnfinishedPrefix;
            _ = await copy.DefineAsync(Encoding.UTF8.GetBytes(unfinished.ToJsonString()), stop);
            _ = await copy.PauseAsync(stop);
        }

        _ = await copy.DefineAsync(Encoding.UTF8.GetBytes(definition.ToJsonString()), stop);
    }

    private static JsonObject DefinitionOf(SubscriptionStatus subscription) =>
        JsonNode.Parse(subscription.Json)!["definition"]!.AsObject();
}
