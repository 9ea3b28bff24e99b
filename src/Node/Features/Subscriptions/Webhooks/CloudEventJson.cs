using System.Buffers;
using System.Text;
using RaftCluster.Node.Core.Changes;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>Writes events in the JSON format of CloudEvents 1.0, with the plain event as <c>data</c>.</summary>
internal sealed class CloudEventJson(string cluster)
{
    /// <summary>Routers copy the subject into a header, so a longer key is left out of it.</summary>
    private const int MaxKeyBytes = 1024;

    private readonly byte[] _source = Encoding.UTF8.GetBytes(
        $",\"source\":\"/raftcluster/{Uri.EscapeDataString(cluster)}\""
    );

    /// <summary>Writes an event.</summary>
    /// <param name="json">The plain event, as a worker receives it.</param>
    public void Write(IBufferWriter<byte> output, ReadOnlySpan<byte> json)
    {
        // The fields are raw JSON text, so strings include their quotes. Only Operation has none.
        var fields = EventFields.Read(json);
        output.Write("{\"specversion\":\"1.0\",\"id\":"u8);
        output.Write(fields.Id);
        output.Write(_source);
        output.Write(",\"type\":\"raftcluster.row."u8);
        output.Write(fields.Operation);
        output.Write("\",\"subject\":\""u8);
        WriteEscaped(output, fields.Table);
        if (Encoding.UTF8.GetByteCount(EventFields.TextOf(fields.Key)) <= MaxKeyBytes)
        {
            output.Write("/"u8);
            WriteEscaped(output, fields.Key);
        }

        output.Write("\",\"time\":"u8);
        output.Write(fields.At);
        output.Write(",\"datacontenttype\":\"application/json\",\"data\":"u8);
        output.Write(json);
        output.Write("}"u8);
    }

    /// <summary>
    /// Writes the text of a JSON string percent-encoded, because a CloudEvents attribute must not have control
    /// characters, which a key may have. Slashes stay, so that the subject reads like a path.
    /// </summary>
    private static void WriteEscaped(IBufferWriter<byte> output, ReadOnlySpan<byte> jsonString)
    {
        var escaped = Uri.EscapeDataString(EventFields.TextOf(jsonString));
        Encoding.UTF8.GetBytes(escaped.Replace("%2F", "/", StringComparison.Ordinal), output);
    }
}
