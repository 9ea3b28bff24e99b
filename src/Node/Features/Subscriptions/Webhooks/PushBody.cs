using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Node.Core.Changes;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>What one request of a webhook carries.</summary>
/// <param name="Id">The value of <c>webhook-id</c>.</param>
/// <param name="ContentType">The body's media type.</param>
/// <param name="Bytes">The body.</param>
internal readonly record struct PushBody(string Id, string ContentType, ReadOnlyMemory<byte> Bytes);

/// <summary>Makes the bodies of one subscription's requests.</summary>
/// <param name="format">The events' format.</param>
/// <param name="cluster">The cluster's name.</param>
/// <param name="inBatches">
/// Whether every body is a list, even of one event, so that a receiver gets only one shape.
/// </param>
internal sealed class PushBodies(EventFormat format, string cluster, bool inBatches)
{
    /// <summary>An estimate of what a format adds around one event. It only sizes the buffer.</summary>
    private const int EnvelopeBytes = 384;

    /// <summary>
    /// The estimate for each byte of a key in Debezium's envelope, which has the key twice more, escaped and perhaps in
    /// base64.
    /// </summary>
    private const int BytesPerKeyByte = 15;

    private readonly DebeziumJson _debezium = new(cluster);
    private readonly CloudEventJson _cloudEvents = new(cluster);

    /// <summary>Makes the body for one event, or for a batch.</summary>
    public PushBody Make(IReadOnlyList<DeliveredEvent> events)
    {
        var length = 0;
        foreach (var one in events)
        {
            length += one.Json.Length + EnvelopeBytes;
            length += format == EventFormat.Debezium ? BytesPerKeyByte * one.Key.Length : 0;
        }

        var body = new ArrayBufferWriter<byte>(length);
        // The plain format wraps the events: {"type":"raftcluster.row.insert","timestamp":…,"data":…}. A batch has the
        // type "raftcluster.batch". Here and below, writing default writes nothing.
        if (format == EventFormat.Json)
        {
            var first = EventFields.Read(events[0].Json.Span);
            body.Write("{\"type\":\"raftcluster."u8);
            body.Write(inBatches ? "batch"u8 : "row."u8);
            body.Write(inBatches ? default : first.Operation);
            body.Write("\",\"timestamp\":"u8);
            body.Write(first.At);
            body.Write(",\"data\":"u8);
        }

        body.Write(inBatches ? "["u8 : default);
        for (var at = 0; at < events.Count; at++)
        {
            body.Write(at > 0 ? ","u8 : default);
            Write(body, events[at].Json.Span);
        }

        body.Write(inBatches ? "]"u8 : default);
        body.Write(format == EventFormat.Json ? "}"u8 : default);
        return new PushBody(IdOf(events), ContentType, body.WrittenMemory);
    }

    private string ContentType =>
        format switch
        {
            EventFormat.CloudEvents when inBatches => "application/cloudevents-batch+json",
            EventFormat.CloudEvents => "application/cloudevents+json",
            _ => "application/json",
        };

    /// <summary>
    /// The request's id: the first event's, and for several events also a hash of all their ids. Receivers drop a
    /// request whose id they know, so batches with other events need other ids.
    /// </summary>
    private static string IdOf(IReadOnlyList<DeliveredEvent> events)
    {
        if (events.Count == 1)
        {
            return events[0].Id;
        }

        var ids = new StringBuilder();
        foreach (var one in events)
        {
            ids.Append(one.Id).Append(' ');
        }

        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(ids.ToString()));
        return $"{events[0].Id}_{Convert.ToHexStringLower(hash.AsSpan(0, 8))}";
    }

    private void Write(ArrayBufferWriter<byte> body, ReadOnlySpan<byte> json)
    {
        switch (format)
        {
            case EventFormat.Debezium:
                _debezium.Write(body, EventFields.Read(json));
                break;
            case EventFormat.CloudEvents:
                _cloudEvents.Write(body, json);
                break;
            default:
                body.Write(json);
                break;
        }
    }
}
