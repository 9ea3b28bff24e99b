using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Node.Core.Changes;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>What one request of a webhook carries.</summary>
/// <param name="Id">The value of <c>webhook-id</c>.</param>
internal readonly record struct PushBody(string Id, string ContentType, ReadOnlyMemory<byte> Bytes);

/// <summary>Makes the bodies of one subscription's requests.</summary>
/// <param name="inBatches">
/// Whether every body is a list, even of one event, so that a receiver gets only one shape.
/// </param>
/// <param name="hasKeyColumn">Whether Debezium's envelope adds the key to a table's rows.</param>
internal sealed class PushBodies(EventFormat format, string cluster, bool inBatches, bool hasKeyColumn)
{
    /// <summary>An estimate of what a format adds around one event. It only sizes the buffer.</summary>
    private const int EnvelopeBytes = 384;

    /// <summary>
    /// The estimate for each byte of a key in Debezium's envelope, which has the key twice more, escaped and perhaps in
    /// base64.
    /// </summary>
    private const int BytesPerKeyByte = 15;

    private readonly DebeziumJson _debezium = new(cluster, hasKeyColumn);
    private readonly CloudEventJson _cloudEvents = new(cluster);

    public PushBody Make(IReadOnlyList<DeliveredEvent> events)
    {
        var length = 0;
        foreach (var delivered in events)
        {
            length += delivered.Json.Length + EnvelopeBytes;
            length += format == EventFormat.Debezium ? BytesPerKeyByte * delivered.Key.Length : 0;
        }

        var body = new ArrayBufferWriter<byte>(length);
        if (format == EventFormat.Json)
        {
            WriteEnvelope(body, events);
        }
        else
        {
            WriteEvents(body, events);
        }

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
        foreach (var delivered in events)
        {
            ids.Append(delivered.Id).Append(' ');
        }

        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(ids.ToString()));
        return $"{events[0].Id}_{Convert.ToHexStringLower(hash.AsSpan(0, 8))}";
    }

    /// <summary>
    /// The plain format wraps the events: <c>{"type":"raftcluster.row.insert","timestamp":…,"data":…}</c>. A batch has
    /// the type <c>raftcluster.batch</c>.
    /// </summary>
    private void WriteEnvelope(ArrayBufferWriter<byte> body, IReadOnlyList<DeliveredEvent> events)
    {
        var first = EventFields.Read(events[0].Json.Span);
        body.Write("{\"type\":\"raftcluster."u8);
        if (inBatches)
        {
            body.Write("batch"u8);
        }
        else
        {
            body.Write("row."u8);
            body.Write(first.Operation);
        }

        body.Write("\",\"timestamp\":"u8);
        body.Write(first.At);
        body.Write(",\"data\":"u8);
        WriteEvents(body, events);
        body.Write("}"u8);
    }

    /// <summary>Writes the one event, or for batches a JSON array of all.</summary>
    private void WriteEvents(ArrayBufferWriter<byte> body, IReadOnlyList<DeliveredEvent> events)
    {
        body.Write(inBatches ? "["u8 : ""u8);
        for (var index = 0; index < events.Count; index++)
        {
            body.Write(index > 0 ? ","u8 : ""u8);
            Write(body, events[index].Json.Span);
        }

        body.Write(inBatches ? "]"u8 : ""u8);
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
