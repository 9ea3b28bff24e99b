using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

// The response of GET /v1/cluster/nodes. [Described] supplies the texts and constraints for OpenAPI.
[Described("Every member's status, collected by one of them.", Name = "ClusterNodes")]
internal sealed record ClusterNodesBody(
    [Described("The node that queried the members.")] string Node,
    [Described("When the node queried the members, by its own clock. This is at most half a second ago.")]
        DateTimeOffset At,
    SurveyedMemberBody[] Nodes
);

/// <summary>A member's own responses. They are relayed unchanged, including what a newer version added.</summary>
internal sealed record SurveyedMemberBody(
    string Id,
    [Described(Words = typeof(MemberRole))] string Role,
    [Described(IsUrl = true)] string Url,
    [Described("How long the member's response took, in milliseconds.")] decimal TookMs,
    [Described(
        "The member's response to GET /v1/cluster; absent if it did not respond.",
        SchemaOf = typeof(ClusterBody)
    )]
    [property: JsonConverter(typeof(RelayedJsonConverter))]
        byte[]? View,
    [Described("With reports=true: the member's response to GET /v1/node.", SchemaOf = typeof(NodeBody))]
    [property: JsonConverter(typeof(RelayedJsonConverter))]
        byte[]? Report,
    [Described("With a report: how far the member's clock is ahead of this node's.")] decimal? ClockOffsetMs,
    [Described("The uncertainty of clockOffsetMs.")] decimal? ClockDoubtMs,
    [Described("Why the member's status could not be fetched; absent if it was fetched.")] string? Failure,
    [Described("Present for a read replica.")] bool? Replica
);

/// <summary>Writes bytes that are JSON already as they are, instead of as base64.</summary>
internal sealed class RelayedJsonConverter : JsonConverter<byte[]>
{
    public override byte[] Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        throw new NotSupportedException();

    public override void Write(Utf8JsonWriter writer, byte[] value, JsonSerializerOptions options) =>
        writer.WriteRawValue(value);
}
