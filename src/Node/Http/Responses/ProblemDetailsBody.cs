using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

[Described(
    "An error response (RFC 9457). After a failed write, outcome says whether the change "
        + "was applied. If retryable is true, a retry is safe and may succeed.",
    Name = "Problem"
)]
// The JSON body of every error response. [Described] supplies the texts for OpenAPI, where "With held" means that the
// member is present for the error code "held". Null members are left out, except for Leader.
internal sealed record ProblemDetailsBody(
    [Described(IsRelativeUrl = true)] string Type,
    string Title,
    int Status,
    string Detail,
    string Instance,
    [Described(Words = typeof(ProblemCode))] string Code,
    [Described(Words = typeof(ProblemOutcome))] string Outcome,
    bool Retryable,
    [Described(
        "The header, the parameter, the column or the part (key, body, path, method; "
            + "then[3].key in a transaction) that is wrong."
    )]
        string? Field,
    [Described(
        "With rate-limited: the limit that was reached.",
        Values = ["requests", "writeBytes", "readBytes", "open"]
    )]
        string? Limit,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] LeaderBody? Leader,
    long Revision,
    [Described("With the code held: the lock's holder.")] string? Holder,
    [Described("With the code held: the holder's fencing token.")] long? Fence,
    [Described("With the code held: when the lock was acquired.", IsTimestamp = true)] string? Since,
    long? OldestRevision,
    [Described("With out-of-step: the number of the device's last upload here; 0 for none.")] long? Number,
    [Described("With out-of-step: the first half of the SHA-256 of the device's last upload.")] LastUploadHash? Hash,
    [Described("With unique-violation, or a table-conflict that an index causes: the name of the index.")]
        string? IndexName,
    [Described("With disk-full: the disks that are low on free space.")] IReadOnlyList<FullDisk>? Disks,
    [Described(
        "The id of the request's trace, taken from its traceparent header if it had one. "
            + "The node's log lines about the request have the same id.",
        HexDigits = 32
    )]
        string? TraceId
);

/// <summary>
/// The hash of a device's last upload, written as a string, or as null if there is no upload. A plain string member
/// could not be both null in that case and absent from all other problems.
/// </summary>
[JsonConverter(typeof(LastUploadHashConverter))]
internal sealed record LastUploadHash(string? Hex);

internal sealed class LastUploadHashConverter : JsonConverter<LastUploadHash>
{
    public override LastUploadHash Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        throw new NotSupportedException();

    public override void Write(Utf8JsonWriter writer, LastUploadHash value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.Hex);
}
