using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>A row with its versions: writers who did not know of each other made them.</summary>
/// <param name="Key">The row's key.</param>
/// <param name="Context">What a write sends back that replaces the versions which are not lost.</param>
/// <param name="Versions">The versions, the newest first, and behind them those that lost.</param>
public sealed record RowConflict(string Key, string Context, IReadOnlyList<RowVersion> Versions)
{
    /// <summary>Whether somebody must choose: several versions stand side by side.</summary>
    [JsonIgnore]
    public bool IsOpen => Versions.Any(static version => version.State == VersionState.Open);

    /// <summary>Finds a version by its name, or by a beginning of it that no other version has.</summary>
    /// <param name="id">The name.</param>
    /// <returns>The version; null when none is called so, or several are.</returns>
    public RowVersion? Find(string id)
    {
        ArgumentNullException.ThrowIfNull(id);
        var found = Versions.Where(version => version.Id.StartsWith(id, StringComparison.Ordinal)).Take(2).ToList();
        return found.Find(version => version.Id == id) ?? (found.Count == 1 ? found[0] : null);
    }
}

/// <summary>One version of a row.</summary>
/// <param name="Id">Its name, unique in the row.</param>
/// <param name="Site">The cluster that wrote it; null while that has no name.</param>
/// <param name="Time">When it was written, by that cluster's clock.</param>
/// <param name="Value">The row as JSON; JSON's null when the write removed it.</param>
/// <param name="State">What it is to the others.</param>
public sealed record RowVersion(string Id, string? Site, DateTimeOffset Time, JsonElement Value, VersionState State)
{
    /// <summary>Whether the write removed the row.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Deleted { get; init; }

    /// <summary>
    /// Without a leader: the milliseconds that were left, or 0 if it stays although the table has a default ttl.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? TtlMs { get; init; }
}

/// <summary>What a version of a row is to the others.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<VersionState>))]
public enum VersionState
{
    /// <summary>It is the row: nothing stands beside it.</summary>
    [JsonStringEnumMemberName("current")]
    Current,

    /// <summary>Others stand beside it, until a write replaces them.</summary>
    [JsonStringEnumMemberName("open")]
    Open,

    /// <summary>A later write won, and it is kept to be read.</summary>
    [JsonStringEnumMemberName("lost")]
    Lost,
}

internal sealed record ConflictsBody(IReadOnlyList<RowConflict>? Items, string? Next);

internal sealed record VersionsBody(string? Context, IReadOnlyList<RowVersion>? Versions);
