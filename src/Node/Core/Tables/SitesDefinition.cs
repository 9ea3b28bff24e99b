using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// What a cluster stores about a table that it shares with other clusters (sites). A sharing is one period in which it
/// does so.
/// </summary>
/// <param name="Edition">
/// Increases when the list of sites changes, and with any change that is not recorded in
/// <see cref="Changes"/>. All sites adopt the definition with the highest edition.
/// </param>
/// <param name="Since">The last revision before the sharing.</param>
/// <param name="Base">
/// The id of this sharing, which is new each time. The rows that existed when it began count as written by this id.
/// </param>
/// <param name="IsHeld">
/// Whether this site must catch up with all others, as after a restore, before it writes the rows whose home (only
/// writer) it is.
/// </param>
internal readonly record struct TableSharing(long Edition, long Since, ulong Base, bool IsHeld = false)
{
    /// <summary>Null unless this site made the definition's last change, and did so during a failover.</summary>
    public FailoverChange? OwnChange { get; init; }

    /// <summary>The JSON of the changes of columns, quotas and sites, which the sites unite; null for none.</summary>
    public string? Changes { get; init; }
}

/// <summary>A change of a definition that another site may have changed too, as its owner.</summary>
/// <param name="Turn">The turn of the newest failover in which this site took part then.</param>
/// <param name="SiteId">This site's id then.</param>
internal sealed record FailoverChange(long Turn, ulong SiteId);

/// <summary>Records that this cluster has stopped sharing a table.</summary>
/// <param name="Time">When it ended, in microseconds since 1970.</param>
/// <param name="IsImplied">Whether a definition ended it by omitting <c>sites</c>, and none has stated them since.</param>
internal sealed record SharingEnd(long Time, bool IsImplied)
{
    /// <summary>The conflict rule and the last revision of a sharing that was ended by force; otherwise null.</summary>
    public (ConflictRule Rule, long Revision)? Forced { get; init; }
}

/// <summary>
/// Reads, validates and writes the part of a definition that shares a table among several clusters:
/// <code>
/// {"sites":["eu","us"],"conflicts":"newest"}
/// </code>
/// </summary>
internal static class SitesDefinition
{
    public const int MaxSites = 8;

    public static ValidationError? Read(JsonElement json, out ImmutableArray<string> sites)
    {
        sites = [];
        // An empty list ends the sharing. A single site would have no other to share with.
        if (json.ValueKind != JsonValueKind.Array || json.GetArrayLength() is 1 or > MaxSites)
        {
            return new ValidationError(
                "",
                $"must be a list of 2 to {MaxSites} site names: [\"eu\",\"us\"]; or [] to stop sharing the table"
            );
        }

        var names = ImmutableArray.CreateBuilder<string>();
        foreach (var item in json.EnumerateArray())
        {
            var name = item.ValueKind == JsonValueKind.String ? item.GetString()! : "";
            if (!NodeName.IsValid(name) || names.Contains(name))
            {
                return new ValidationError(
                    JsonPaths.Item("", names.Count),
                    names.Contains(name) ? "is specified twice" : $"is not a valid site name: {NodeName.Form}"
                );
            }

            names.Add(name);
        }

        sites = names.ToImmutable();
        return null;
    }

    /// <summary>Rejects settings that a shared table can't have.</summary>
    public static ValidationError? Check(TableDefinition definition)
    {
        if (definition.Sites.IsEmpty)
        {
            return null;
        }

        if (definition.Leaderless is not null)
        {
            return new ValidationError(
                "sites",
                "can't be set on a leaderless table: a table can be shared or leaderless, but not both"
            );
        }

        if (definition.Key == TableKey.Revision)
        {
            return new ValidationError(
                "key",
                "can't be revision in a shared table: two sites would generate the same keys"
            );
        }

        return null;
    }

    /// <summary>Whether two definitions are equal apart from their sites and homes.</summary>
    public static bool IsSameShape(TableDefinition one, TableDefinition other) =>
        DefinitionWriter
            .ForSites(one with { Homes = other.Homes, Sites = other.Sites })
            .AsSpan()
            .SequenceEqual(DefinitionWriter.ForSites(other));

    /// <summary>The definition after a site has left. With no other site left, the table is a plain one.</summary>
    public static TableDefinition Without(TableDefinition definition, string site, string localSite) =>
        definition.Sites.Remove(site) is { Length: > 1 } rest
            ? definition with
            {
                Sites = rest,
                Sharing = definition.Sharing with
                {
                    // Only the first remaining site raises the edition, and the others adopt its definition.
                    Edition = definition.Sharing.Edition + (rest[0] == localSite ? 1 : 0),
                },
            }
            : Unshared(definition);

    public static TableDefinition Unshared(TableDefinition definition) =>
        definition with
        {
            Sites = [],
            Sharing = default,
            Homes = [],
            Conflicts = default,
            // A free table declares no columns. Declared ones lose their merge rules.
            Columns = definition.IsFree
                ? default(ImmutableArray<Column>)
                : [.. definition.Columns.Select(static column => column with { Merge = default })],
        };

    /// <summary>
    /// Writes the member <c>sites</c> of a shared table. With <paramref name="stored"/> it also writes the local
    /// metadata that only a stored definition has: <c>sharing</c>, or after its end <c>unshared</c>.
    /// </summary>
    public static void Write(Utf8JsonWriter json, TableDefinition definition, bool stored)
    {
        if (definition.Sites.IsEmpty)
        {
            if (stored && definition.SharingEnd is { } end)
            {
                json.WriteStartObject("unshared");
                json.WriteNumber("time", end.Time);
                json.WriteBoolean("implied", end.IsImplied);
                if (end.Forced is var (rule, revision))
                {
                    json.WriteString("conflicts", rule.Name());
                    json.WriteNumber("revision", revision);
                }

                json.WriteEndObject();
            }

            return;
        }

        json.WriteStartArray("sites");
        foreach (var site in definition.Sites)
        {
            json.WriteStringValue(site);
        }

        json.WriteEndArray();
        if (stored)
        {
            json.WriteStartObject("sharing");
            json.WriteNumber("edition", definition.Sharing.Edition);
            json.WriteNumber("since", definition.Sharing.Since);
            json.WriteString("base", definition.Sharing.Base.ToString("x16", CultureInfo.InvariantCulture));
            if (definition.Sharing.IsHeld)
            {
                json.WriteBoolean("held", true);
            }

            if (definition.Sharing.OwnChange is { } change)
            {
                json.WriteNumber("turn", change.Turn);
                json.WriteString("author", change.SiteId.ToString("x16", CultureInfo.InvariantCulture));
            }

            if (definition.Sharing.Changes is { } changes)
            {
                json.WritePropertyName("changes");
                json.WriteRawValue(changes, skipInputValidation: true);
            }

            json.WriteEndObject();
        }
    }

    public static TableSharing StoredSharing(JsonElement definition) =>
        definition.TryGetProperty("sharing", out var sharing)
            ? new TableSharing(
                sharing.GetProperty("edition").GetInt64(),
                sharing.GetProperty("since").GetInt64(),
                ReadId(sharing, "base"),
                sharing.TryGetProperty("held", out _)
            )
            {
                OwnChange = sharing.TryGetProperty("turn", out var turn)
                    ? new FailoverChange(turn.GetInt64(), ReadId(sharing, "author"))
                    : null,
                Changes = sharing.TryGetProperty("changes", out var changes) ? changes.GetRawText() : null,
            }
            : default;

    private static ulong ReadId(JsonElement sharing, string name) =>
        ulong.Parse(
            sharing.GetProperty(name).GetString()!,
            NumberStyles.AllowHexSpecifier,
            CultureInfo.InvariantCulture
        );

    /// <summary>Reads the member <c>unshared</c>, which only a stored definition has.</summary>
    public static SharingEnd? StoredEnd(JsonElement definition) =>
        definition.TryGetProperty("unshared", out var end)
            ? new SharingEnd(end.GetProperty("time").GetInt64(), end.GetProperty("implied").GetBoolean())
            {
                Forced =
                    end.TryGetProperty("conflicts", out var name)
                    && ConflictRules.TryParse(name.GetString(), out var rule)
                        ? (rule, end.GetProperty("revision").GetInt64())
                        : null,
            }
            : null;

    public static ImmutableArray<string> Stored(JsonElement definition) =>
        definition.TryGetProperty("sites", out var sites)
            ? [.. sites.EnumerateArray().Select(static site => site.GetString()!)]
            : [];
}
