using System.Net.WebSockets;
using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.Documents;

/// <summary>
/// A simulated editor that behaves like y-websocket, and checks at each sync that no confirmed edit is lost.
/// </summary>
/// <param name="client">Its Yjs client.</param>
/// <param name="chance">Decides what it types.</param>
/// <param name="violate">Receives violations.</param>
internal sealed class DocumentEditor(long client, Random chance, Action<Violation> violate)
{
    /// <summary>A node that is paused leaves a socket that looks alive.</summary>
    private static readonly TimeSpan _silence = TimeSpan.FromSeconds(12);

    private readonly HashSet<Edit> _state = [];
    private readonly List<Edit> _own = [];
    private readonly List<Edit> _letters = [];
    private long _clock;
    private int _saved;

    /// <summary>Whether it leaves half of the text out when it is asked for its whole state.</summary>
    public bool IsFaulty { get; init; }

    /// <summary>
    /// Whether it responds to the first sync step 1 only after a pause, so that its message 102 is earlier.
    /// </summary>
    public bool IsLate { get; init; }

    /// <summary>The time between two letters.</summary>
    public TimeSpan Keystroke { get; init; } = TimeSpan.FromMilliseconds(15);

    /// <summary>While this holds, it stays connected although all that it typed is saved.</summary>
    public Func<bool> KeepsReading { get; init; } = static () => false;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Opens its sockets in a simulation; null for the real network.</summary>
    public HttpMessageInvoker? Network { get; init; }

    public IReadOnlyCollection<Edit> State => _state;

    /// <summary>Types a letter, or removes a letter that any editor typed.</summary>
    public Edit Type()
    {
        var removal =
            _letters.Count > 0 && chance.Next(5) == 0
                ? _letters[chance.Next(_letters.Count)] with
                {
                    IsRemoval = true,
                }
                : default(Edit?);
        _own.Add(removal ?? new Edit(client, _clock++, IsRemoval: false));
        Learn([_own[^1]]);
        return _own[^1];
    }

    /// <summary>Connects once, types, and leaves when it is synced and all that it typed is saved.</summary>
    /// <returns>False when the connection ended before that.</returns>
    public async Task<bool> VisitAsync(Uri node, PromisedEdits promised, int keystrokes, CancellationToken stop)
    {
        // It sends no pings, as a browser sends none.
        using var socket = new ClientWebSocket { Options = { KeepAliveInterval = TimeSpan.Zero } };
        using var limit = new CancellationTokenSource(_silence, Time);
        await using var stopping = stop.Register(limit.Cancel);
        var visit = new Visit(socket, promised, promised.Now, limit);
        Task<byte[]>? receiving = null;
        try
        {
            await socket.ConnectAsync(new Uri($"ws://{node.Authority}/v1/documents/notes/plan"), Network, limit.Token);
            await visit.SendAsync([YjsWire.Sync, YjsWire.Step1], YjsWire.WriteVector(_state));
            await AskSavedAsync(visit);
            receiving = visit.ReceiveAsync();
            var pause = Task.Delay(IsLate ? 10 * Keystroke : Keystroke, Time, CancellationToken.None);
            while (keystrokes > 0 || !visit.IsSynced || !visit.IsSaved || _saved < _own.Count || KeepsReading())
            {
                if (await Task.WhenAny(pause, receiving) == receiving)
                {
                    await TakeAsync(visit, await receiving);
                    receiving = visit.ReceiveAsync();
                    continue;
                }

                pause = Task.Delay(Keystroke, Time, CancellationToken.None);
                await AnswerAsync(visit);
                if (keystrokes-- > 0)
                {
                    await visit.SendAsync([YjsWire.Sync, YjsWire.Update], YjsWire.WriteUpdate([Type()]));
                    await (keystrokes % 10 == 0 ? AskSavedAsync(visit) : Task.CompletedTask);
                }
            }

            return true;
        }
        catch (InvalidDataException foreign)
        {
            violate(
                new Violation(Promise.NothingComesFromNowhere, $"editor {client}", "typed letters", foreign.Message)
            );
            return false;
        }
        catch (Exception gone)
            when (gone is WebSocketException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            if ((int?)socket.CloseStatus is { } code and not (1012 or 1013))
            {
                violate(
                    new Violation(
                        Promise.AnswersAreHonest,
                        $"editor {client}",
                        "1012 or 1013",
                        $"{code} {socket.CloseStatusDescription}"
                    )
                );
            }

            return false;
        }
        finally
        {
            await limit.CancelAsync();
            await (receiving ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private Task AskSavedAsync(Visit visit) => visit.SendAsync([YjsWire.Saved], BitConverter.GetBytes(_own.Count));

    private async Task TakeAsync(Visit visit, byte[] message)
    {
        using var body = YjsWire.Body(message, message[0] == YjsWire.Sync ? 2 : 1);
        switch (message)
        {
            case [YjsWire.Saved, ..]:
                (_saved, visit.IsSaved) = (body.ReadInt32(), true);
                visit.Promised.Add(_own.Take(_saved));
                break;
            case [YjsWire.Sync, YjsWire.Step1, ..]:
                visit.Asked = YjsWire.ReadVector(body);
                await (IsLate ? Task.CompletedTask : AnswerAsync(visit));
                break;
            case [YjsWire.Sync, var step, ..]:
                var edits = YjsWire.ReadUpdate(body);
                Learn(edits);
                visit.Promised.Add(edits);
                if (step == YjsWire.Step2)
                {
                    EndSync(visit);
                }

                break;
        }
    }

    private void EndSync(Visit visit)
    {
        visit.IsSynced = true;
        if (visit.Promised.MissingIn(_state, visit.Begun) is [var first, ..] missing)
        {
            violate(
                new Violation(
                    Promise.NothingAcknowledgedIsLost,
                    $"editor {client}",
                    "all that was saved or seen before it came",
                    $"{missing.Count} edits missing, as {first}"
                )
            );
        }
    }

    private async Task AnswerAsync(Visit visit)
    {
        if (visit.Asked is not { } known)
        {
            return;
        }

        var leavesOut = IsFaulty && visit.HasAnswered;
        (visit.Asked, visit.HasAnswered) = (null, true);
        var news = _state
            .Where(edit => edit.IsRemoval || edit.Clock >= known.GetValueOrDefault(edit.Client))
            .Where(edit => !leavesOut || edit.Client % 2 == 0);
        await visit.SendAsync([YjsWire.Sync, YjsWire.Step2], YjsWire.WriteUpdate([.. news]));
    }

    private void Learn(List<Edit> edits) => _letters.AddRange(edits.Where(edit => _state.Add(edit) && !edit.IsRemoval));

    /// <summary>One connection.</summary>
    private sealed record Visit(
        ClientWebSocket Socket,
        PromisedEdits Promised,
        long Begun,
        CancellationTokenSource Limit
    )
    {
        /// <summary>The vector of a sync step 1 that has no response yet.</summary>
        public Dictionary<long, long>? Asked { get; set; }

        public bool HasAnswered { get; set; }

        public bool IsSynced { get; set; }

        public bool IsSaved { get; set; }

        public Task SendAsync(byte[] kind, byte[] body) =>
            Socket.SendAsync(YjsWire.Message(kind, body), WebSocketMessageType.Binary, true, Limit.Token);

        public async Task<byte[]> ReceiveAsync()
        {
            using var whole = new MemoryStream();
            var buffer = new byte[1024];
            WebSocketReceiveResult part;
            do
            {
                part = await Socket.ReceiveAsync(buffer, Limit.Token);
                whole.Write(buffer, 0, part.Count);
            } while (!part.EndOfMessage);

            Limit.CancelAfter(_silence);
            return part.CloseStatus is null ? whole.ToArray() : throw new IOException("the node closed the socket");
        }
    }
}
