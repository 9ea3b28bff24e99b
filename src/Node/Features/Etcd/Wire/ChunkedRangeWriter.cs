using System.Buffers;
using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// Sends one long <see cref="RangeResponse"/> in pieces, which the client receives as a single message. It writes
/// protobuf to a gRPC client, and JSON to a client of etcd's HTTP gateway.
/// </summary>
/// <remarks>
/// A caller that reads the rows while it sends them passes one chunk after the other to <see cref="WriteAsync"/>. A
/// caller that has the whole response uses <see cref="WriteInSlicesAsync"/>, which cuts it into such chunks.
/// </remarks>
internal sealed class ChunkedRangeWriter : IDisposable
{
    /// <summary>The approximate size of the chunks that <see cref="WriteInSlicesAsync"/> cuts.</summary>
    public const int SliceBytes = 128 << 10;

    private readonly HttpContext _http;
    private readonly bool _isJson;

    /// <summary>Cancelled when the client disconnects, or the time for the whole response is up.</summary>
    private readonly CancellationTokenSource _limit;

    // Whether a row was written as JSON, so that the next one needs a comma.
    private bool _hasRows;

    /// <param name="length">
    /// The total length of the chunks as protobuf, which parses concatenated chunks as one message.
    /// </param>
    public ChunkedRangeWriter(HttpContext http, int length)
    {
        _http = http;
        _isJson = !GrpcStream.Matches(http.Request);
        _limit = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        _limit.CancelAfter(EtcdLimits.SendTimeout(length));
        if (_isJson)
        {
            http.Response.ContentType = "application/json";
            http.Response.BodyWriter.Write("{\"kvs\":["u8);
        }
        else
        {
            GrpcFrames.WritePrefix(http.Response.BodyWriter, length);
        }
    }

    /// <summary>Sends a chunk. The last one has the header, and the others have only rows.</summary>
    /// <returns>False when the client took too long, or is gone.</returns>
    public async ValueTask<bool> WriteAsync(RangeResponse chunk)
    {
        var output = _http.Response.BodyWriter;
        if (_isJson)
        {
            WriteJson(output, chunk);
        }
        else
        {
            output.Write(chunk.ToByteArray());
        }

        try
        {
            return !(await output.FlushAsync(_limit.Token)).IsCompleted;
        }
        catch (OperationCanceledException)
        {
            _http.Abort();
            return false;
        }
    }

    /// <summary>
    /// Sends a response that is in memory as a whole. Kestrel would send all of a single write before any other stream
    /// of the connection, and so delay the events of watches.
    /// </summary>
    /// <returns>False when the client took too long, or is gone.</returns>
    public async ValueTask<bool> WriteInSlicesAsync(RangeResponse response)
    {
        var slice = new RangeResponse();
        var length = 0;
        foreach (var row in response.Kvs)
        {
            if (length >= SliceBytes)
            {
                if (!await WriteAsync(slice))
                {
                    return false;
                }

                slice.Kvs.Clear();
                length = 0;
            }

            slice.Kvs.Add(row);
            length += row.Key.Length + row.Value.Length;
        }

        (slice.Header, slice.More, slice.Count) = (response.Header, response.More, response.Count);
        return await WriteAsync(slice);
    }

    public void Dispose() => _limit.Dispose();

    private void WriteJson(IBufferWriter<byte> output, RangeResponse chunk)
    {
        foreach (var row in chunk.Kvs)
        {
            output.Write(_hasRows ? ","u8 : default);
            Encoding.UTF8.GetBytes(GatewayJson.Format(row), output);
            _hasRows = true;
        }

        if (chunk.Header is not null)
        {
            var rest = GatewayJson.Format(
                new RangeResponse
                {
                    Header = chunk.Header,
                    More = chunk.More,
                    Count = chunk.Count,
                }
            );

            // This is the last chunk. Close the array, and continue the open object with the other members, by skipping
            // their opening brace.
            output.Write("],"u8);
            Encoding.UTF8.GetBytes(rest.AsSpan(1), output);
        }
    }
}
