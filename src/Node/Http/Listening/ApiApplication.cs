using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>Handles one request.</summary>
/// <param name="lacksSlot">Whether the handler must first reserve a slot (memory for one request) for it.</param>
internal delegate Task RequestHandler(HttpContext http, bool lacksSlot);

/// <summary>
/// The adapter that passes each of Kestrel's requests to the handler. The successive requests of a connection reuse one
/// context.
/// </summary>
internal sealed class ApiApplication(RequestHandler handler, ListeningSocket socket) : IHttpApplication<ServedContext>
{
    /// <summary>HTTP/2's error code for a request that was not processed, and may be repeated.</summary>
    private const int RefusedStream = 7;

    public ServedContext CreateContext(IFeatureCollection contextFeatures)
    {
        // A server that can't keep a context with the connection needs a new one for each request.
        if (contextFeatures is not IHostContextContainer<ServedContext> connection)
        {
            return new ServedContext(contextFeatures);
        }

        var context = connection.HostContext ??= new ServedContext(contextFeatures);
        context.Begin(contextFeatures);
        return context;
    }

    public Task ProcessRequestAsync(ServedContext context)
    {
        if (context.IsForgotten)
        {
            context.Http.Features.GetRequiredFeature<IHttpResetFeature>().Reset(RefusedStream);
            return Task.CompletedTask;
        }

        // Closing a connection unannounced could cross the client's next request. HTTP/2 has GOAWAY for that.
        if (socket.IsClosed && !HttpProtocol.IsHttp2(context.Http.Request.Protocol))
        {
            context.Http.Response.Headers.Connection = "close";
        }

        return context.Turn?.TryContinue() == false
            ? HandleInNextTurnAsync(context)
            : handler(context.Http, context.LacksSlot);
    }

    public void DisposeContext(ServedContext context, Exception? exception) => context.End();

    private async Task HandleInNextTurnAsync(ServedContext context)
    {
        await Task.Yield();
        context.Turn!.Resume();
        await handler(context.Http, context.LacksSlot);
    }
}

/// <summary>The context that a connection's successive requests reuse.</summary>
internal sealed class ServedContext(IFeatureCollection features)
{
    // Counts the connection's requests and their memory. Null if the connection is not tracked.
    private readonly TrackedConnection? _connection = features.Get<TrackedConnection>();
    private readonly IHttp2StreamIdFeature? _stream = features.Get<IHttp2StreamIdFeature>();

    public DefaultHttpContext Http { get; } = new(features);

    /// <summary>Null in HTTP/2, whose requests Kestrel queues for the thread pool one by one.</summary>
    public ConnectionTurn? Turn { get; } = features.Get<IHttp2StreamIdFeature>() is null ? new() : null;

    /// <summary>
    /// Whether the request must reserve resources before it may run. Either its connection has more concurrent requests
    /// than it has memory for, or the port is nearly full and the connection is not yet charged to any caller.
    /// </summary>
    public bool LacksSlot => _connection is { LacksRequestMemory: true } or { LacksOwner: true };

    /// <summary>Whether the request began so late that its connection had taken it for rejected.</summary>
    public bool IsForgotten { get; private set; }

    public void Begin(IFeatureCollection request)
    {
        Http.Initialize(request);
        _connection?.Begin();
        IsForgotten = _connection?.Unread?.TryBegin(_stream!.StreamId) == false;
    }

    /// <summary>Ends the request after its response.</summary>
    public void End()
    {
        Http.Uninitialize();
        // Stop counting the request's buffered bytes. Only HTTP/2 counts them, so the request has a stream id.
        _connection?.Unread?.Remove(_stream!.StreamId);
        _connection?.End();
    }
}
