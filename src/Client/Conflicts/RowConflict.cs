using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>A row with the versions that concurrent writers created.</summary>
/// <param name="Key">The row's key.</param>
/// <param name="Context">A token that names the current versions. A write sends it to replace exactly those.</param>
/// <param name="Versions">The versions, newest first, followed by those that a conflict rule has discarded.</param>
public sealed record RowConflict(string Key, string Context, IReadOnlyList<RowVersion> Versions)
{
    /// <summary>Whether the row has several concurrent versions that need to be resolved.</summary>
    [JsonIgnore]
    public bool IsOpen => Versions.Any(static version => version.State == VersionState.Open);

    /// <summary>Finds a version by its id, or by a unique prefix of its id.</summary>
    /// <param name="id">The id or prefix.</param>
    /// <returns>The version; null if none or several match.</returns>
    public RowVersion? Find(string id)
    {
        ArgumentNullException.ThrowIfNull(id);
        // Two matches suffice to show that a prefix is ambiguous.
        var found = Versions.Where(version => version.Id.StartsWith(id, StringComparison.Ordinal)).Take(2).ToList();
        return found.Find(version => version.Id == id) ?? (found.Count == 1 ? found[0] : null);
    }
}

/// <summary>One version of a row.</summary>
/// <param name="Id">The version's id, unique within the row.</param>
/// <param name="Site">The site that wrote the version; null if that cluster has no site name yet.</param>
/// <param name="Time">When it was written, by that cluster's clock.</param>
/// <param name="Value">The row as JSON; JSON's null when the write removed it.</param>
/// <param name="State">The version's state relative to the others.</param>
public sealed record RowVersion(string Id, string? Site, DateTimeOffset Time, JsonElement Value, VersionState State)
{
    /// <summary>Whether the write removed the row.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Deleted { get; init; }

    /// <summary>
    /// For a table without a leader: the milliseconds until the version expires, or 0 if it never expires although the
    /// table has a default TTL.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? TtlMs { get; init; }
}

/// <summary>The state of a row's version relative to its other versions.</summary>
[JsonConverter(typeof(WordConverter<VersionState>))]
public enum VersionState
{
    /// <summary>The row's only current version.</summary>
    [JsonStringEnumMemberName("current")]
    Current,

    /// <summary>One of several concurrent versions, which remain until a write replaces them.</summary>
    [JsonStringEnumMemberName("open")]
    Open,

    /// <summary>A later write won. This version is retained so that it can still be read.</summary>
    [JsonStringEnumMemberName("lost")]
    Lost,
}

internal sealed record ConflictsBody(IReadOnlyList<RowConflict>? Items, string? Next);

internal sealed record VersionsBody(string? Context, IReadOnlyList<RowVersion>? Versions);
