using System.Buffers;
using System.Text;
using RaftCluster.Node.Core.Changes;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>Writes events in the JSON format of CloudEvents 1.0, with the plain event as <c>data</c>.</summary>
/// <param name="cluster">The cluster's name.</param>
internal sealed class CloudEventJson(string cluster)
{
    /// <summary>Routers copy the subject into a header, so a longer key is left out of it.</summary>
    private const int LongestKey = 1024;

    private readonly byte[] _source =
        Encoding.UTF8.GetBytes($",\"source\":\"/raftcluster/{Uri.EscapeDataString(cluster)}\"");

    /// <summary>Writes an event.</summary>
    /// <param name="output">The output.</param>
    /// <param name="json">The event as <c>take</c> returns it.</param>
    public void Write(IBufferWriter<byte> output, ReadOnlySpan<byte> json)
    {
        var parts = EventParts.Read(json);
        output.Write("{\"specversion\":\"1.0\",\"id\":"u8);
        output.Write(parts.Id);
        output.Write(_source);
        output.Write(",\"type\":\"raftcluster.row."u8);
        output.Write(parts.Operation);
        output.Write("\",\"subject\":\""u8);
        WriteEscaped(output, parts.Table);
        if (Encoding.UTF8.GetByteCount(EventParts.TextOf(parts.Key)) <= LongestKey)
        {
            output.Write("/"u8);
            WriteEscaped(output, parts.Key);
        }

        output.Write("\",\"time\":"u8);
        output.Write(parts.At);
        output.Write(",\"datacontenttype\":\"application/json\",\"data\":"u8);
        output.Write(json);
        output.Write("}"u8);
    }

    /// <summary>An attribute must not have control characters, which a key may have.</summary>
    private static void WriteEscaped(IBufferWriter<byte> output, ReadOnlySpan<byte> jsonString)
    {
        var escaped = Uri.EscapeDataString(EventParts.TextOf(jsonString));
        Encoding.UTF8.GetBytes(escaped.Replace("%2F", "/", StringComparison.Ordinal), output);
    }
}
