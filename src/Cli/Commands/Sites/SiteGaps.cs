using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftCluster.Client;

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

    /// <summary>Whether events of shared tables would be lost, or their reads would fail.</summary>
    internal bool ConcernsSharedRows { get; init; }

    [JsonIgnore]
    public bool IsOpen => State is Missing or Differs;
}

/// <summary>Finds what one site has and another lacks. A copy never replaces a definition.</summary>
internal sealed class SiteGaps(SiteContents source, SiteContents target, DateTimeOffset now, CancellationToken stop)
{
    /// <summary>These select a subscription's events. Its receiver and its timing may differ between regions.</summary>
    private static readonly string[] _selection = ["table", "prefix", "on", "where", "changed"];

    /// <summary>The gaps in the order in which they can be created: a subscription needs its table and owner.</summary>
    public List<SiteGap> Find()
    {
        SiteGap?[] found =
        [
            .. source.Tables.Select(OfTable),
            .. source.Indexes.SelectMany(table => table.Select(index => OfIndex(table.Key, index))),
            .. source.Tokens.Select(token => OfToken(token.Info, token.Exported)),
            .. target
                .Tokens.Select(static token => token.Info.Name)
                .Except(source.Tokens.Select(static token => token.Info.Name))
                .Select(name => new SiteGap(SiteGap.Note, $"token/{name}", $"only {target.Name} accepts it")),
            .. source.Issuers.Select(OfIssuer),
            .. source.Subscriptions.Select(OfSubscription),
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

    private SiteGap? OfToken(TokenInfo token, string? exported)
    {
        if (exported is null || token.Expires <= now)
        {
            return null;
        }

        var name = $"token/{token.Name}";
        var isOfEtcd = token.Roles is not null || JsonNode.Parse(exported)!["salt"] is not null;
        return target.Tokens.FirstOrDefault(one => one.Info.Name == token.Name).Exported switch
        {
            null when isOfEtcd => new(
                SiteGap.Missing,
                name,
                "a user of etcd's API can't be copied: add it with etcdctl"
            ),
            null => new(SiteGap.Missing, name)
            {
                Create = () => target.Client.Tokens.ImportAsync(token.Name, exported, stop),
            },
            var there when isOfEtcd || there == exported => null,
            _ => new(
                SiteGap.Differs,
                name,
                $"it has another secret or other rights: revoke it at {target.Name} to have it copied"
            ),
        };
    }

    private SiteGap? OfIssuer(IssuerInfo issuer)
    {
        var name = $"issuer/{issuer.Name}";
        return target.Issuers.FirstOrDefault(one => one.Name == issuer.Name) switch
        {
            null => new(SiteGap.Missing, name)
            {
                Create = () => target.Client.Issuers.DefineAsync(issuer.Name, issuer, stop),
            },
            var there when TextOf(there) != TextOf(issuer) => new(
                SiteGap.Differs,
                name,
                $"delete it at {target.Name} to have it copied"
            ),
            { KeyIds: [], Error: { } error } => new(
                SiteGap.Differs,
                name,
                $"{target.Name} has none of its keys: {error}"
            ),
            _ => null,
        };

        static string TextOf(IssuerInfo one) =>
            JsonSerializer.Serialize(one with { KeyIds = [], Error = null, Revision = 0 }, CliJson.Default.IssuerInfo);
    }

    private SiteGap? OfSubscription(SubscriptionStatus subscription)
    {
        var gap = new SiteGap(SiteGap.Missing, $"subscription/{subscription.Name}")
        {
            ConcernsSharedRows = IsShared(subscription.Definition.Table),
        };
        if (target.Subscriptions.FirstOrDefault(one => one.Name == subscription.Name) is { } there)
        {
            var (ours, theirs) = (DefinitionOf(subscription), DefinitionOf(there));
            if (Array.Find(_selection, member => !JsonNode.DeepEquals(ours[member], theirs[member])) is { } other)
            {
                return gap with { State = SiteGap.Differs, Detail = $"it has another '{other}' at {target.Name}" };
            }

            return subscription.State == SubscriptionState.Active && there.State != SubscriptionState.Active
                ? gap with
                {
                    State = SiteGap.Differs,
                    Detail = $"it is paused or lost at {target.Name}",
                }
                : null;
        }

        return subscription.Definition switch
        {
            { Origin: SubscriptionOrigin.Any } when gap.ConcernsSharedRows => gap with
            {
                State = SiteGap.Note,
                Detail = $"with the origin any, a copy would repeat each event: create it once {source.Name} is lost",
            },
            { Push: not null } => gap with
            {
                Detail = $"a webhook's secret and headers can't be read: create it at {target.Name} with them",
            },
            _ => gap with { Create = () => CopyAsync(subscription) },
        };
    }

    private async Task CopyAsync(SubscriptionStatus subscription)
    {
        // The copy begins with the next change, and must not get the administrator's rights in place of its owner's.
        var definition = DefinitionOf(subscription);
        _ = definition.Remove("from");
        if (source.Tokens.Any(token => token.Info.Name == subscription.Owner && token.Info.Role != TokenRole.Admin))
        {
            definition["owner"] = subscription.Owner;
        }

        var copy = target.Client.Subscriptions[subscription.Name];
        _ = await copy.DefineAsync(Encoding.UTF8.GetBytes(definition.ToJsonString()), stop);
        if (subscription.State == SubscriptionState.Paused)
        {
            _ = await copy.PauseAsync(stop);
        }
    }

    private static JsonObject DefinitionOf(SubscriptionStatus subscription) =>
        JsonNode.Parse(subscription.Json)!["definition"]!.AsObject();
}
