using System.Buffers;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// A JSON response that contains a subscription's events. It is sent in chunks, so that no event is copied whole.
/// </summary>
internal sealed class EventResponse
{
    private const int ChunkSize = 256 << 10;

    /// <summary>A client that reads nothing for this long is disconnected, to free the memory of its events.</summary>
    private static readonly TimeSpan _maxStall = TimeSpan.FromSeconds(30);

    // The response's JSON with a placeholder for each event, and the events with the offsets of their placeholders.
    private readonly ArrayBufferWriter<byte> _template = new(256);
    private readonly List<(int At, ReadOnlyMemory<byte> Json)> _events = [];

    /// <summary>Responds with the JSON members that <paramref name="write"/> writes.</summary>
    public static async ValueTask EndAsync(Call call, Action<Utf8JsonWriter, EventResponse> write)
    {
        var response = new EventResponse();
        using (var json = new Utf8JsonWriter(response._template, JsonText.Options))
        {
            json.WriteStartObject();
            write(json, response);
            json.WriteEndObject();
        }

        var length = response.Segments().Sum(static segment => (long)segment.Length);
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        call.Response.ContentLength = length;
        if (!call.IsHead)
        {
            call.ReserveResponse(Math.Min(length, ChunkSize));
            await response.WriteAsync(call);
        }
    }

    /// <summary>Writes an event as the next value.</summary>
    public void Add(Utf8JsonWriter json, ReadOnlyMemory<byte> eventJson)
    {
        // Write one digit as a placeholder, and record its offset. The event's bytes are sent in its place.
        json.WriteNumberValue(0);
        _events.Add(((int)json.BytesCommitted + json.BytesPending - 1, eventJson));
    }

    /// <returns>False if the client has gone, or has read nothing for too long.</returns>
    private static async ValueTask<bool> FlushAsync(Call call)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        limit.CancelAfter(_maxStall);
        try
        {
            return !(await call.Response.BodyWriter.FlushAsync(limit.Token)).IsCompleted;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>The response's bytes in order: the template, with each placeholder replaced by its event.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> Segments()
    {
        var from = 0;
        foreach (var (at, json) in _events)
        {
            yield return _template.WrittenMemory[from..at];
            yield return json;
            from = at + 1;
        }

        yield return _template.WrittenMemory[from..];
    }

    /// <summary>Writes the segments, and flushes after each full chunk.</summary>
    private async ValueTask WriteAsync(Call call)
    {
        var leftInChunk = ChunkSize;
        foreach (var segment in Segments())
        {
            var rest = segment;
            while (rest.Length > leftInChunk)
            {
                call.Response.BodyWriter.Write(rest.Span[..leftInChunk]);
                if (!await FlushAsync(call))
                {
                    call.Abort();
                    return;
                }

                rest = rest[leftInChunk..];
                leftInChunk = ChunkSize;
            }

            call.Response.BodyWriter.Write(rest.Span);
            leftInChunk -= rest.Length;
        }
    }
}
