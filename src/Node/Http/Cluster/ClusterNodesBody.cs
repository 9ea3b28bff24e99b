using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

// The response of GET /v1/cluster/nodes. [Described] supplies the texts and constraints for OpenAPI.
[Described("Every member's status, collected by one of them.", Name = "ClusterNodes")]
internal sealed record ClusterNodesBody(
    [Described("The node that queried the members.")] string Node,
    [Described("When it did, by its own clock: at most half a second ago.")] DateTimeOffset At,
    SurveyedMemberBody[] Nodes
);

/// <summary>A member's own responses. They are relayed unchanged, including what a newer version added.</summary>
internal sealed record SurveyedMemberBody(
    string Id,
    [Described(Words = typeof(MemberRole))] string Role,
    [Described(IsUrl = true)] string Url,
    [Described("How long its response took, in milliseconds.")] decimal TookMs,
    [Described("Its response; absent when it gave none.", SchemaOf = typeof(ClusterBody))]
    [property: JsonConverter(typeof(RelayedJsonConverter))]
        byte[]? View,
    [Described("With reports=true: its response to GET /v1/node.", SchemaOf = typeof(NodeBody))]
    [property: JsonConverter(typeof(RelayedJsonConverter))]
        byte[]? Report,
    [Described("With a report: how far its clock is ahead of this node's.")] decimal? ClockOffsetMs,
    [Described("The uncertainty of clockOffsetMs.")] decimal? ClockDoubtMs,
    [Described("Why there is no view; absent when there is one.")] string? Failure,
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
