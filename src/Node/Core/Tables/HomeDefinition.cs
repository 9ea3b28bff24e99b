using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A home: the only site that may write the rows of a shared table with a certain key prefix.</summary>
/// <param name="Prefix">The key prefix. If several match a key, the longest wins.</param>
/// <param name="Turn">A counter that increases when the home moves. If sites disagree, the higher one wins.</param>
/// <param name="From">
/// The site that handed the home over, whose writes the new home must receive first; null if it was taken by force, or
/// never moved.
/// </param>
internal sealed record TableHome(string Prefix, string Site, long Turn, string? From);

/// <summary>
/// The part of a definition that says where the rows of a shared table are written:
/// <code>
/// {"sites":["eu","us"],"conflicts":"home","home":{"eu/":"eu","":"us"}}
/// </code>
/// In storage and between sites, each prefix has an object: <c>{"site":"us","turn":2,"from":"eu"}</c>.
/// </summary>
/// <remarks>
/// A home moves in two steps. To hand "eu/" from eu to us, an operator changes the definition at eu, which stops
/// writing those rows, and raises the turn (<see cref="Decide"/>). Site us adopts that from eu's next report, which
/// follows all of eu's writes (<see cref="Merge"/>). So the two never write the same row at once.
/// </remarks>
internal static class HomeDefinition
{
    private const int MaxHomes = 1000;
    private const string AddForce = "add --force, or force=true over HTTP";

    /// <summary>The turn of a home for which no move is recorded.</summary>
    private const long FirstTurn = 1;

    public static ValidationError? Read(JsonElement json, out ImmutableArray<TableHome> homes)
    {
        homes = [];
        if (json.ValueKind != JsonValueKind.Object || json.GetPropertyCount() is 0 or > MaxHomes)
        {
            return new ValidationError(
                "",
                $"must be an object of up to {MaxHomes} key prefixes, each with its site: "
                    + "{\"eu/\":\"eu\",\"\":\"us\"}"
            );
        }

        var read = ImmutableArray.CreateBuilder<TableHome>();
        foreach (var member in json.EnumerateObject())
        {
            // A caller sends only the site's name. Storage and other sites have an object with the details.
            var site = member.Value;
            var turn = FirstTurn;
            string? from = null;
            if (member.Value.ValueKind == JsonValueKind.Object)
            {
                site = member.Value.TryGetProperty("site", out var name) ? name : default;
                turn = TurnOf(member.Value);
                from = TextIn(member.Value, "from");
            }

            if (site.ValueKind != JsonValueKind.String || !NodeName.IsValid(site.GetString()!))
            {
                return new ValidationError(
                    JsonPaths.Member("", member.Name),
                    $"is not a valid site name: {NodeName.Form}"
                );
            }

            read.Add(new TableHome(member.Name, site.GetString()!, turn, from));
        }

        read.Sort(static (one, other) => string.CompareOrdinal(one.Prefix, other.Prefix));
        homes = read.ToImmutable();
        return null;
    }

    /// <summary>Checks that homes are present and complete with the conflict rule home, and absent otherwise.</summary>
    public static ValidationError? Check(TableDefinition definition)
    {
        if (definition.Conflicts != ConflictRule.Home)
        {
            return definition.Homes.IsEmpty ? null : new ValidationError("home", "requires \"conflicts\":\"home\"");
        }

        if (definition.Leaderless is not null)
        {
            // LeaderlessDefinition.Check rejects this combination, with its own message.
            return null;
        }

        if (definition.Sites.IsEmpty)
        {
            return new ValidationError(
                "conflicts",
                "can't be home in a table that is not shared: " + "its leader orders all writes"
            );
        }

        // Every key needs a home, so the empty prefix, which matches all keys, must be there.
        if (definition.Homes.All(static home => home.Prefix.Length > 0))
        {
            return new ValidationError("home", "names no site for the remaining keys: add \"\":\"SITE\"");
        }

        if (definition.Homes.FirstOrDefault(home => !definition.Sites.Contains(home.Site)) is { } unknownSite)
        {
            return new ValidationError(
                JsonPaths.Member("home", unknownSite.Prefix),
                $"is not one of the table's sites: {string.Join(", ", definition.Sites)}"
            );
        }

        return null;
    }

    /// <summary>Validates a requested change of the homes, and computes the homes to store.</summary>
    /// <param name="before">The current definition; null for a new table.</param>
    /// <param name="isForced">Whether to take homes away from a lost site.</param>
    /// <returns>Why the change is not possible; null if it is.</returns>
    public static ValidationError? Decide(
        TableDefinition? before,
        TableDefinition requested,
        string? localSite,
        bool isForced,
        out ImmutableArray<TableHome> homes
    )
    {
        homes = requested.Homes;
        if (requested.Conflicts != ConflictRule.Home)
        {
            return null;
        }

        var oldHomes = before?.Homes ?? [];

        // A prefix can move, but not disappear: Merge only adds and replaces homes, so another site would bring it
        // back.
        if (oldHomes.FirstOrDefault(home => requested.Homes.All(other => other.Prefix != home.Prefix)) is { } omitted)
        {
            return new ValidationError(
                "home",
                $"can't omit the prefix '{omitted.Prefix}': specify which site writes its rows from now on"
            );
        }

        var decided = ImmutableArray.CreateBuilder<TableHome>();
        foreach (var home in requested.Homes)
        {
            var existingHome = oldHomes.FirstOrDefault(other => other.Prefix == home.Prefix);
            if (existingHome?.Site == home.Site)
            {
                decided.Add(existingHome);
                continue;
            }

            // The home moves, or the prefix is new. Only the site that writes these keys now may give them away. If the
            // table had no homes before, that is this site.
            var currentSite = oldHomes.IsEmpty ? localSite : SiteOf(oldHomes, Encoding.UTF8.GetBytes(home.Prefix));

            if (!isForced && CheckHandOver(before, home.Prefix, currentSite, localSite) is { } error)
            {
                return error;
            }

            // The higher turn makes the other sites adopt the move. In a hand-over the new home also learns whose
            // writes it must wait for; a home that is taken by force waits for none.
            var turn = (existingHome?.Turn ?? TurnBefore(home, oldHomes, localSite)) + 1;
            var isHandedOver = currentSite == localSite && before is not null && home.Site != localSite;
            decided.Add(new TableHome(home.Prefix, home.Site, turn, From: isHandedOver ? localSite : null));
        }

        homes = decided.ToImmutable();
        return null;
    }

    /// <summary>
    /// A new prefix counts as moved if another site may have written its rows. After a forced failover, that tells
    /// whether a retry's first attempt may be missing.
    /// </summary>
    private static long TurnBefore(TableHome added, ImmutableArray<TableHome> homes, string? localSite)
    {
        var outer = homes
            .Where(home => added.Prefix.StartsWith(home.Prefix, StringComparison.Ordinal))
            .MaxBy(static home => home.Prefix.Length);
        var hasMoved =
            outer is not null
            && (
                outer.Site == localSite
                    ? added.Site == localSite && (outer.Turn > FirstTurn + 1 || outer.From is not null)
                    : added.Site != outer.Site
            );
        return hasMoved ? FirstTurn + 1 : FirstTurn;
    }

    /// <summary>Why this site can't give away the keys that <c>currentSite</c> writes now; null if it can.</summary>
    private static ValidationError? CheckHandOver(
        TableDefinition? before,
        string prefix,
        string? currentSite,
        string? localSite
    )
    {
        if (currentSite != localSite)
        {
            return new ValidationError(
                JsonPaths.Member("home", prefix),
                $"has its home at {currentSite}, and only that site can move it: change it there. If that site is "
                    + $"lost for good, {AddForce}"
            );
        }

        // IsHeld blocks this site's writes, as after a restore, until it has caught up with the other sites. They may
        // have writes of its rows that it has lost, so it can't hand over all of them yet.
        if (before is { Sharing.IsHeld: true })
        {
            return new ValidationError(
                JsonPaths.Member("home", prefix),
                "can't move until this site has synchronized with all others. If they can't be reached, " + AddForce
            );
        }

        return null;
    }

    /// <summary>Merges the homes that another site reports into the local ones.</summary>
    /// <param name="reportingSite">
    /// The other site. Everything that it had written before this report has arrived here.
    /// </param>
    /// <param name="sites">
    /// The table's sites. No more writes arrive from a previous home that is not among them.
    /// </param>
    public static ImmutableArray<TableHome> Merge(
        ImmutableArray<TableHome> local,
        ImmutableArray<TableHome> remote,
        string localSite,
        string reportingSite,
        IEnumerable<string>? sites = null
    )
    {
        var merged = local.ToDictionary(static home => home.Prefix, StringComparer.Ordinal);
        foreach (var home in remote)
        {
            // The higher turn wins. The site's name breaks a tie, so that all sites choose alike.
            var isLater =
                !merged.TryGetValue(home.Prefix, out var known)
                || home.Turn > known.Turn
                || (home.Turn == known.Turn && string.CompareOrdinal(home.Site, known.Site) > 0);
            // A home that A hands to this site is adopted only from A's own report, which follows all of A's writes.
            // Writing earlier would cause conflicts. There is nothing to wait for if the home was taken by force, or if
            // A has left the table.
            var mayTake =
                home.Site != localSite
                || home.From is null
                || home.From == reportingSite
                || sites?.Contains(home.From) == false;
            if (isLater && mayTake)
            {
                merged[home.Prefix] = home;
            }
        }

        return [.. merged.Values.OrderBy(static home => home.Prefix, StringComparer.Ordinal)];
    }

    /// <summary>
    /// The initial homes of a site that has just learned of a table. A home that is being handed to it stays with the
    /// previous site for now, under the previous turn, so that <see cref="Merge"/> later adopts the hand-over.
    /// </summary>
    public static ImmutableArray<TableHome> InitialHomes(ImmutableArray<TableHome> remote, string localSite) =>
        [
            .. remote.Select(home =>
                home.Site == localSite && home.From is { } from
                    ? new TableHome(home.Prefix, from, home.Turn - 1, From: null)
                    : home
            ),
        ];

    /// <summary>
    /// Merges only the moves by which this site stops writing rows. Those are safe at once, while a gain must wait for
    /// the former home's writes.
    /// </summary>
    /// <remarks>
    /// A home that has left this site and come back is lost too, until <see cref="Merge"/> adopts its return: the other
    /// site may have written in between.
    /// </remarks>
    public static ImmutableArray<TableHome> MergeLosses(
        ImmutableArray<TableHome> local,
        ImmutableArray<TableHome> remote,
        string localSite,
        string reportingSite
    )
    {
        var turns = local.ToDictionary(static home => home.Prefix, static home => home.Turn, StringComparer.Ordinal);
        var losses = remote
            .Except(local)
            .Where(home => home.Site != localSite || HasBeenAway(home))
            .Where(home => SiteOf(local, Encoding.UTF8.GetBytes(home.Prefix)) == localSite)
            .Select(home =>
                home.Site == localSite
                    ? new TableHome(home.Prefix, home.From ?? reportingSite, home.Turn - 1, From: null)
                    : home
            );
        return Merge(local, [.. losses], localSite, reportingSite);

        bool HasBeenAway(TableHome home) => home.Turn - 1 > turns.GetValueOrDefault(home.Prefix, FirstTurn);
    }

    /// <summary>Moves some homes of a table to a site.</summary>
    /// <param name="from">The site that hands them over; null if they are taken.</param>
    public static TableDefinition Move(
        TableDefinition definition,
        Func<TableHome, bool> isMoved,
        string site,
        string? from
    ) =>
        definition with
        {
            Homes =
            [
                .. definition.Homes.Select(home =>
                    isMoved(home) ? new TableHome(home.Prefix, site, home.Turn + 1, from) : home
                ),
            ],
        };

    /// <summary>The site that writes a key.</summary>
    public static string? SiteOf(ImmutableArray<TableHome> homes, ReadOnlySpan<byte> key)
    {
        TableHome? longest = null;
        foreach (var home in homes)
        {
            if (
                home.Prefix.Length >= (longest?.Prefix.Length ?? 0)
                && key.StartsWith(Encoding.UTF8.GetBytes(home.Prefix))
            )
            {
                longest = home;
            }
        }

        return longest?.Site;
    }

    /// <summary>Writes the JSON member <c>home</c>; nothing for a table without homes.</summary>
    /// <param name="withDetails">
    /// Whether to include the turn and the previous site, for storage and for other sites.
    /// </param>
    public static void Write(Utf8JsonWriter json, TableDefinition definition, bool withDetails)
    {
        if (definition.Homes.IsEmpty)
        {
            return;
        }

        json.WriteStartObject("home");
        foreach (var home in definition.Homes)
        {
            if (!withDetails)
            {
                json.WriteString(home.Prefix, home.Site);
                continue;
            }

            json.WriteStartObject(home.Prefix);
            json.WriteString("site", home.Site);
            json.WriteNumber("turn", home.Turn);
            if (home.From is { } from)
            {
                json.WriteString("from", from);
            }

            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    /// <summary>Reads the JSON member <c>home</c> of a stored definition; empty if it has none.</summary>
    public static ImmutableArray<TableHome> Stored(JsonElement definition) =>
        definition.TryGetProperty("home", out var home) && Read(home, out var homes) is null ? homes : [];

    private static long TurnOf(JsonElement home) =>
        home.TryGetProperty("turn", out var turn)
        && turn.ValueKind == JsonValueKind.Number
        && turn.TryGetInt64(out var number)
        && number > 0
            ? number
            : FirstTurn;

    private static string? TextIn(JsonElement home, string name) =>
        home.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String ? text.GetString() : null;
}
