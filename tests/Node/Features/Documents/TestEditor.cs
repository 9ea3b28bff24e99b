using System.Net;
using System.Net.WebSockets;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>Speaks y-websocket's protocol on a real socket, and holds clocks instead of text.</summary>
internal sealed class TestEditor(ClientWebSocket socket) : IDisposable
{
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(3));

    public UpdateOutline State { get; } = Updates.Nothing();

    /// <summary>What it sends when the node asks for its state, in place of its clocks.</summary>
    public byte[]? Content { get; set; }

    /// <summary>Runs once, when a long message has begun to arrive.</summary>
    public Func<Task>? DuringLongMessage { get; set; }

    public string? Protocol => socket.SubProtocol;

    public string Reason => socket.CloseStatusDescription ?? "";

    /// <summary>Opens a socket, and sends nothing yet.</summary>
    public static async Task<TestEditor> ConnectAsync(
        TestNode node,
        string path = "notes/plan",
        string? token = null,
        string? origin = null,
        bool http2 = false
    )
    {
        var socket = new ClientWebSocket();
        socket.Options.HttpVersion = http2 ? HttpVersion.Version20 : HttpVersion.Version11;
        socket.Options.HttpVersionPolicy = HttpVersionPolicy.RequestVersionExact;
        if (origin is not null)
        {
            socket.Options.SetRequestHeader("Origin", origin);
        }

        if (token is not null)
        {
            socket.Options.AddSubProtocol($"bearer.{token}");
            socket.Options.AddSubProtocol("raftcluster");
        }

        var editor = new TestEditor(socket);
        var address = new Uri($"ws{node.Http.BaseAddress!.AbsoluteUri["http".Length..]}v1/documents/{path}");
        await socket.ConnectAsync(address, http2 ? node.Http2 : node.Http, editor._limit.Token);
        return editor;
    }

    /// <summary>Opens a document, and reads until it is synced.</summary>
    public static async Task<TestEditor> OpenAsync(
        TestNode node,
        string path = "notes/plan",
        string? token = null,
        string? origin = null,
        bool http2 = false
    )
    {
        var editor = await ConnectAsync(node, path, token, origin, http2);
        await editor.SendAsync(Messages.OfSyncRequest(editor.State.Items));
        await editor.UntilAsync(message => message is EditorMessage.Edit { IsResponse: true });
        return editor;
    }

    /// <summary>The code with which the node closes a socket by itself.</summary>
    public static async Task<int> RefusalAsync(TestNode node, string path, string? token = null, string? origin = null)
    {
        using var editor = await ConnectAsync(node, path, token, origin);
        return await editor.ClosedAsync();
    }

    public Task SendAsync(byte[] message, WebSocketMessageType type = WebSocketMessageType.Binary) =>
        socket.SendAsync(message, type, endOfMessage: true, _limit.Token);

    public Task EditAsync(byte[] update)
    {
        State.Add(UpdateOutline.Read(update)!);
        return SendAsync(Messages.OfUpdate(update));
    }

    public async Task SaveAsync(byte[] update)
    {
        await EditAsync(update);
        await SendAsync([102, 1, 7]);
        await UntilAsync(message => message is EditorMessage.SaveCheck { Message: [102, 1, 7] });
    }

    public bool Has(byte[] update) => State.Covers(UpdateOutline.Read(update)!);

    public Task SeeAsync(byte[] update) => Has(update) ? Task.CompletedTask : UntilAsync(_ => Has(update));

    public async Task UntilAsync(Func<EditorMessage, bool> isIt)
    {
        while (await ReceiveAsync() is { } message)
        {
            if (isIt(message))
            {
                return;
            }
        }

        Assert.Fail($"closed with {(int?)socket.CloseStatus}: {Reason}");
    }

    /// <summary>Reads until the node closes the socket, which must call nothing saved meanwhile.</summary>
    public async Task<int> ClosedAsync()
    {
        while (await ReceiveAsync() is { } message)
        {
            Assert.IsNotType<EditorMessage.SaveCheck>(message);
        }

        return (int)socket.CloseStatus!;
    }

    public Task LeaveAsync() => socket.CloseAsync(WebSocketCloseStatus.NormalClosure, "", _limit.Token);

    public void Dispose()
    {
        socket.Dispose();
        _limit.Dispose();
    }

    /// <summary>Takes a message as y-websocket does; null when the node has closed the socket.</summary>
    private async Task<EditorMessage?> ReceiveAsync()
    {
        using var whole = new MemoryStream();
        var buffer = new byte[8 << 10];
        WebSocketReceiveResult part;
        do
        {
            part = await socket.ReceiveAsync(buffer, _limit.Token);
            whole.Write(buffer, 0, part.Count);
            if (whole.Length > buffer.Length && DuringLongMessage is { } meanwhile)
            {
                DuringLongMessage = null;
                await meanwhile();
            }
        } while (!part.EndOfMessage);

        var message = part.CloseStatus is null ? EditorMessage.Read(whole.ToArray()) : null;
        if (message is EditorMessage.Edit edit)
        {
            State.Add(edit.Update.Outline);
        }
        else if (message is EditorMessage.SyncRequest asked)
        {
            await SendAsync(Updates.Answer(Content ?? State.Beyond(asked.Known)));
        }

        return message;
    }
}
