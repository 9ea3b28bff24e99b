using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>Whether a failed write was applied, as far as the node knows.</summary>
[JsonConverter(typeof(OutcomeConverter))]
public enum Outcome
{
    /// <summary>The node reported no outcome, or one that this client does not recognize.</summary>
    Unspecified,

    /// <summary>The write was certainly not applied.</summary>
    NotApplied,

    /// <summary>The write was applied, and the failure occurred afterwards.</summary>
    Applied,

    /// <summary>The write may have been applied, may be applied later, or may never be.</summary>
    Unknown,
}

/// <summary>A node's error response, in the format of RFC 9457.</summary>
public sealed record Problem
{
    /// <summary>The kind of problem in a few words.</summary>
    public string? Title { get; init; }

    /// <summary>The HTTP status.</summary>
    public int Status { get; init; }

    /// <summary>The explanation of this occurrence.</summary>
    public string? Detail { get; init; }

    /// <summary>The machine-readable error code, such as <c>no-leader</c> or <c>commit-timeout</c>.</summary>
    public string? Code { get; init; }

    /// <summary>For a write: whether it was applied.</summary>
    public Outcome Outcome { get; init; }

    /// <summary>Whether sending the same request again is safe and may help.</summary>
    public bool Retryable { get; init; }

    /// <summary>The leader, as far as the node knows.</summary>
    public LeaderInfo? Leader { get; init; }

    /// <summary>The node's revision.</summary>
    public long? Revision { get; init; }

    /// <summary>With 410: the oldest revision that can still be read, and followed.</summary>
    public long? OldestRevision { get; init; }

    /// <summary>The header, parameter or part of the body that is wrong; null when none is named.</summary>
    public string? Field { get; init; }

    /// <summary>
    /// With <c>out-of-step</c>, which rejects a device's upload that is out of sequence: the number of the device's
    /// last upload that the cluster has.
    /// </summary>
    public long? Number { get; init; }

    /// <summary>With <c>out-of-step</c>: the hash of that upload; null if there is none.</summary>
    public string? Hash { get; init; }

    /// <summary>With <c>rate-limited</c>: the limit that was reached, one of <see cref="LimitNames"/>.</summary>
    public string? Limit { get; init; }

    /// <summary>With <c>unique-violation</c>: the index's name.</summary>
    public string? IndexName { get; init; }

    /// <summary>For a held lock: its holder.</summary>
    public string? Holder { get; init; }

    /// <summary>For a held lock: the holder's fence number.</summary>
    public long? Fence { get; init; }

    /// <summary>For a held lock: when it was acquired.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <inheritdoc/>
    public override string ToString() =>
        (Detail ?? Title, Code) switch
        {
            (null, null) => $"HTTP {Status}",
            (null, var code) => $"{code} (HTTP {Status})",
            (var text, null) => $"{text} (HTTP {Status})",
            (var text, var code) => $"{text} ({code}, HTTP {Status})",
        };
}

internal sealed class OutcomeConverter : JsonConverter<Outcome>
{
    public override Outcome Read(
        ref System.Text.Json.Utf8JsonReader reader,
        Type typeToConvert,
        System.Text.Json.JsonSerializerOptions options
    )
    {
        if (reader.TokenType != System.Text.Json.JsonTokenType.String)
        {
            reader.Skip();
            return Outcome.Unspecified;
        }

        return reader.GetString() switch
        {
            "not-applied" => Outcome.NotApplied,
            "applied" => Outcome.Applied,
            "unknown" => Outcome.Unknown,
            _ => Outcome.Unspecified,
        };
    }

    public override void Write(
        System.Text.Json.Utf8JsonWriter writer,
        Outcome value,
        System.Text.Json.JsonSerializerOptions options
    ) =>
        writer.WriteStringValue(
            value switch
            {
                Outcome.NotApplied => "not-applied",
                Outcome.Applied => "applied",
                Outcome.Unknown => "unknown",
                _ => "unspecified",
            }
        );
}
