using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A home: the only site that may write the rows of a shared table with a certain key prefix.</summary>
/// <param name="Prefix">The key prefix. If several match a key, the longest wins.</param>
/// <param name="Site">The site.</param>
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
internal static class HomeDefinition
{
    private const int Most = 1000;
    private const string AddForce = "add --force, or force=true over HTTP";

    /// <summary>Reads what a caller sent as <c>home</c>.</summary>
    public static Fault? Read(JsonElement json, out ImmutableArray<TableHome> homes)
    {
        homes = [];
        if (json.ValueKind != JsonValueKind.Object || json.GetPropertyCount() is 0 or > Most)
        {
            return new Fault("", $"is an object of up to {Most} beginnings of keys, each with its site: {{\"eu/\":\"eu\",\"\":\"us\"}}");
        }

        var read = ImmutableArray.CreateBuilder<TableHome>();
        foreach (var member in json.EnumerateObject())
        {
            var (site, turn, from) = member.Value.ValueKind == JsonValueKind.Object
                ? (member.Value.TryGetProperty("site", out var name) ? name : default, NumberIn(member.Value), TextIn(member.Value, "from"))
                : (member.Value, 1, null);
            if (site.ValueKind != JsonValueKind.String || !NodeName.IsValid(site.GetString()!))
            {
                return new Fault(Places.Member("", member.Name), $"is not a valid site name: {NodeName.Form}");
            }

            read.Add(new TableHome(member.Name, site.GetString()!, turn, from));
        }

        read.Sort(static (one, other) => string.CompareOrdinal(one.Prefix, other.Prefix));
        homes = read.ToImmutable();
        return null;
    }

    /// <summary>Checks that homes are present and complete with the conflict rule home, and absent otherwise.</summary>
    public static Fault? Check(TableDefinition definition)
    {
        if (definition.Conflicts != ConflictRule.Home)
        {
            return definition.Homes.IsEmpty ? null : new Fault("home", "goes with \"conflicts\":\"home\"");
        }

        if (definition.Leaderless is not null)
{
return null;
}

if (definition.Sites.IsEmpty)
{
return new Fault("conflicts", "can't be home in a table that is not shared: its leader orders all writes");
}

if (definition.Homes.All(static home => home.Prefix.Length > 0))
{
return new Fault("home", "says nothing of all other keys: add \"\":\"SITE\"");
}

if (definition.Homes.FirstOrDefault(home => !definition.Sites.Contains(home.Site)) is { } stranger)
{
return new Fault(Places.Member("home", stranger.Prefix), $"is none of the table's sites: {string.Join(", ", definition.Sites)}");
}

return null;
    }

    /// <summary>Validates a requested change of the homes, and computes the homes to store.</summary>
    /// <param name="before">The current definition; null for a new table.</param>
    /// <param name="wanted">The requested definition.</param>
    /// <param name="own">This site.</param>
    /// <param name="isForced">Whether to take homes away from a lost site.</param>
    /// <param name="homes">The homes to store.</param>
    /// <returns>Why the change is not possible; null if it is.</returns>
    public static Fault? Decide(TableDefinition? before, TableDefinition wanted, string? own, bool isForced, out ImmutableArray<TableHome> homes)
    {
        homes = wanted.Homes;
        if (wanted.Conflicts != ConflictRule.Home)
        {
            return null;
        }

        var known = before?.Homes ?? [];
        if (known.FirstOrDefault(home => wanted.Homes.All(other => other.Prefix != home.Prefix)) is { } lacking)
        {
            return new Fault("home", $"can't lose '{lacking.Prefix}': say where its rows are written from now on");
        }

        var decided = ImmutableArray.CreateBuilder<TableHome>();
        foreach (var home in wanted.Homes)
        {
            var same = known.FirstOrDefault(other => other.Prefix == home.Prefix);
            if (same?.Site == home.Site)
            {
                decided.Add(same);
                continue;
            }

            // If the table had no homes before, its existing rows belong to this site.
            var holder = known.IsEmpty ? own : SiteOf(known, Encoding.UTF8.GetBytes(home.Prefix));
            if (holder == own && before is { Sharing.IsHeld: true } && !isForced)
            {
                return new Fault(
                    Places.Member("home", home.Prefix),
                    "can't move until this site has synchronized with all others. If they can't be reached, " + AddForce);
            }

            if (holder != own && !isForced)
            {
                return new Fault(
                    Places.Member("home", home.Prefix),
                    $"is written at {holder}, which alone can give it away: change it there. If that site is lost "
                    + $"for good, {AddForce}");
            }

            var turn = (same?.Turn ?? 1) + 1;
            var isHandedOver = holder == own && before is not null && home.Site != own;
            decided.Add(new TableHome(home.Prefix, home.Site, turn, isHandedOver ? own : null));
        }

        homes = decided.ToImmutable();
        return null;
    }

    /// <summary>Merges the homes that another site reports into the local ones.</summary>
    /// <param name="mine">The local homes.</param>
    /// <param name="theirs">The other site's homes.</param>
    /// <param name="own">This site.</param>
    /// <param name="teller">The other site. Everything that it had written before this report has arrived here.</param>
    /// <param name="sites">
    /// The table's sites. No more writes arrive from a previous home that is not among them.
    /// </param>
    public static ImmutableArray<TableHome> Merge(
        ImmutableArray<TableHome> mine, ImmutableArray<TableHome> theirs, string own, string teller,
        IEnumerable<string>? sites = null)
    {
        var merged = mine.ToDictionary(static home => home.Prefix, StringComparer.Ordinal);
        foreach (var home in theirs)
        {
            var isLater = !merged.TryGetValue(home.Prefix, out var known)
                || home.Turn > known.Turn
                || (home.Turn == known.Turn && string.CompareOrdinal(home.Site, known.Site) > 0);
            // Writing before all of the previous home's writes have arrived would cause conflicts.
            var mayTake = home.Site != own || home.From is null || home.From == teller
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
    /// previous site for now.
    /// </summary>
    public static ImmutableArray<TableHome> Begin(ImmutableArray<TableHome> theirs, string own) =>
        [.. theirs.Select(home => home.Site == own && home.From is { } from ? new TableHome(home.Prefix, from, home.Turn - 1, null) : home)];

    /// <summary>The site that writes a key.</summary>
    public static string? SiteOf(ImmutableArray<TableHome> homes, ReadOnlySpan<byte> key)
    {
        TableHome? longest = null;
        foreach (var home in homes)
        {
            if (home.Prefix.Length >= (longest?.Prefix.Length ?? 0) && key.StartsWith(Encoding.UTF8.GetBytes(home.Prefix)))
            {
                longest = home;
            }
        }

        return longest?.Site;
    }

    /// <summary>Writes the member; nothing for a table without homes.</summary>
    /// <param name="json">The output.</param>
    /// <param name="definition">The definition.</param>
    /// <param name="whole">Whether to include the turn and the previous site, for storage and for other sites.</param>
    public static void Write(Utf8JsonWriter json, TableDefinition definition, bool whole)
    {
        if (definition.Homes.IsEmpty)
        {
            return;
        }

        json.WriteStartObject("home");
        foreach (var home in definition.Homes)
        {
            if (!whole)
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

    /// <summary>Reads the member of a stored definition.</summary>
    public static ImmutableArray<TableHome> Stored(JsonElement definition) =>
        definition.TryGetProperty("home", out var home) && Read(home, out var homes) is null ? homes : [];

    private static long NumberIn(JsonElement home) =>
        home.TryGetProperty("turn", out var turn) && turn.ValueKind == JsonValueKind.Number && turn.TryGetInt64(out var number) && number > 0 ? number : 1;

    private static string? TextIn(JsonElement home, string name) =>
        home.TryGetProperty(name, out var text) && text.ValueKind == JsonValueKind.String ? text.GetString() : null;
}
