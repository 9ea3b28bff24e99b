using System.Threading.Channels;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>What waits to be sent to an editor: a message, or the response to its sync step 1.</summary>
/// <param name="Shared">The memory of a message that several editors get; null if each editor counts it.</param>
internal readonly record struct Outgoing(byte[]? Message, SyncResponse? Sync = null, SharedMessage? Shared = null)
{
    /// <summary>Its bytes plus a fixed overhead. It counts toward the limit on what may wait for one editor.</summary>
    public long Cost => DocumentLimits.CostOfMessage + (Message?.Length ?? Sync!.Cost);

    /// <summary>
    /// What is charged to this editor. The bytes of a shared message are charged to the room instead.
    /// </summary>
    public long OwnMemory => Shared is null ? Cost : DocumentLimits.CostOfMessage;
}

/// <summary>
/// The leader's state for one editor: a WebSocket connection to a room, which is an open Yjs document.
/// </summary>
/// <remarks>
/// It has three parts:
/// <list type="bullet">
/// <item>The outgoing queue, under <c>_lock</c>. The room calls <c>Send</c>, and the socket <c>TryTake</c>.</item>
/// <item>The check of its token (<c>CheckToken</c>), which closes the editor when its access ends.</item>
/// <item>What the room records about it, under the room's lock: the settable properties, the deferred save checks, and
/// the count of bytes that are not stored yet.</item>
/// </list>
/// In Yjs's protocol, each side first sends "sync step 1", which says what it has, and the other responds with what it
/// lacks. An editor's complete state is its whole copy of the document. A save check is a message that the room echoes
/// once all that the editor sent before is stored.
/// </remarks>
/// <param name="check">Returns why it is no longer authorized, or null.</param>
/// <param name="memory">Counts what waits to be sent to it; null for no budget.</param>
internal sealed class Editor(bool mayWrite, Func<CloseReason?>? check = null, Reservation? memory = null)
{
    /// <summary>
    /// Memory is reserved in steps of this many bytes, rounded down. So an editor that keeps up reserves nothing, and
    /// never takes the budget's lock.
    /// </summary>
    private const int Step = 4 << 10;

    /// <summary>The bytes that are counted for each deferred save check in addition to its length.</summary>
    private const int SaveCheckOverhead = 16;

    private readonly Lock _lock = new();
    private readonly Channel<Outgoing> _outbox = Channel.CreateUnbounded<Outgoing>(new() { SingleReader = true });
    private readonly TaskCompletionSource<CloseReason> _closed = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );

    /// <summary>The save checks that wait for its first response, or for its complete state.</summary>
    private List<byte[]> _deferredSaveChecks = [];

    /// <summary>The item that was taken last. Its memory stays charged until the next is taken.</summary>
    private Outgoing? _sending;

    /// <summary>The bytes that are charged to this editor, for the queue and the item being sent.</summary>
    private long _chargedBytes;

    /// <summary>Not null while too many of its bytes wait to be stored.</summary>
    private TaskCompletionSource? _readyForMore;

    /// <summary>The bytes that wait in the queue, shared messages included.</summary>
    private long _unsentBytes;

    /// <summary>The bytes that it has sent, and that the room has not stored yet.</summary>
    private long _unstoredBytes;

    /// <summary>Whether a message is arriving that began while its token was valid.</summary>
    private volatile bool _isReceiving;

    /// <summary>Whether its token, a JWT, expired during that message. Nothing more is sent to it then.</summary>
    private volatile bool _hasExpired;

    public bool MayWrite => mayWrite;

    /// <summary>Returns true if the token has only just expired, and is otherwise still valid for writing.</summary>
    public Func<bool>? MayFinishMessage { get; init; }

    /// <summary>The same for reading.</summary>
    public Func<bool>? MayFinishLoad { get; init; }

    /// <summary>The owner whose share of the node's memory it uses.</summary>
    public string? Owner => memory?.Owner;

    public Task<CloseReason> Closed => _closed.Task;

    public bool IsClosed => _closed.Task.IsCompleted;

    /// <summary>Completes when few enough of its bytes wait to be stored that its next message may be read.</summary>
    public Task ReadyForMore => Volatile.Read(ref _readyForMore)?.Task ?? Task.CompletedTask;

    /// <summary>
    /// Whether the editor has responded to the room's first sync step 1, the request for what the room lacks, and so
    /// has sent its offline edits.
    /// </summary>
    public bool HasSentOfflineEdits { get; set; }

    /// <summary>
    /// Whether the editor has sent its first message, which is sync step 1: its request for what it lacks. No newer
    /// update may reach it before the response, because that update's removals would act on a state that lacks the
    /// older insertions.
    /// </summary>
    public bool IsListening { get; set; }

    /// <summary>
    /// Why one of its updates was too large for a row or for the document (an overflow); otherwise null. While this is
    /// set, the room drops its updates, and waits for its complete state, which includes them.
    /// </summary>
    public CloseReason? OverflowReason { get; set; }

    public TimeSpan StateRequestedAt { get; set; }

    /// <summary>
    /// While the room waits for this editor's complete state to replace the document's rows (a fold), the number of
    /// rows at the time of the request; otherwise 0.
    /// </summary>
    public int RowsToFold { get; set; }

    /// <summary>Whether the room has requested its complete state, and still waits for it.</summary>
    public bool IsStateRequested => RowsToFold > 0;

    /// <summary>
    /// Whether its last complete state could replace less than half of the rows. The room then prefers other editors
    /// for folds, and requests this one's state only after an overflow.
    /// </summary>
    public bool IsUnfitToFold { get; set; }

    /// <summary>The bytes of presence (such as cursor positions) that it has announced.</summary>
    public int PresenceSize { get; set; }

    public int PresentClients { get; set; }

    public void EndStateRequest() => RowsToFold = 0;

    /// <summary>
    /// Closes it if its token is no longer valid. If a JWT expires in the middle of a long message, the close waits for
    /// that message's end. Otherwise an editor on a slow link would start the message again and again.
    /// </summary>
    public void CheckToken()
    {
        if (check?.Invoke() is not { } closing)
        {
            return;
        }

        if (_isReceiving && MayFinishMessage?.Invoke() == true)
        {
            _hasExpired = true;
        }
        else
        {
            Close(closing);
        }
    }

    /// <summary>The socket's reader calls this after each part of a message but the last.</summary>
    public void BeginMessage()
    {
        if (!_isReceiving)
        {
            CheckToken();
            _isReceiving = true;
        }
    }

    /// <summary>The socket's reader calls this once the room has a message. A postponed close happens now.</summary>
    public void EndMessage()
    {
        _isReceiving = false;
        if (_hasExpired)
        {
            CheckToken();
        }
    }

    public void Send(byte[] message) => Send(new Outgoing(message));

    /// <summary>
    /// Queues an item. It closes the editor instead if that is too far behind, or the node has no memory for the item.
    /// </summary>
    public void Send(Outgoing outgoing)
    {
        lock (_lock)
        {
            if (IsClosed || _hasExpired)
            {
                return;
            }

            if (_unsentBytes > DocumentLimits.Unsent)
            {
                Close(CloseReason.Slow);
            }
            else if (memory?.TryResize(RoundDown(_chargedBytes + outgoing.OwnMemory)) == false)
            {
                Close(CloseReason.Busy);
            }
            else if (_outbox.Writer.TryWrite(outgoing))
            {
                _unsentBytes += outgoing.Cost;
                _chargedBytes += outgoing.OwnMemory;
                outgoing.Shared?.Retain();
            }
        }
    }

    public void DeferSaveCheck(byte[] saveCheck)
    {
        var deferredBytes = _deferredSaveChecks.Sum(static deferred => deferred.Length + SaveCheckOverhead);
        if (deferredBytes > DocumentLimits.Unstored)
        {
            Close(CloseReason.TooManySaveChecks);
        }
        else
        {
            _deferredSaveChecks.Add(saveCheck);
        }
    }

    public List<byte[]> TakeDeferredSaveChecks() => Interlocked.Exchange(ref _deferredSaveChecks, []);

    /// <summary>Waits until <see cref="TryTake"/> has something, or the editor is closed.</summary>
    public ValueTask<bool> WaitToSendAsync() => _outbox.Reader.WaitToReadAsync();

    /// <summary>Takes the next item to send, once the last one is sent. A closed editor gets nothing more.</summary>
    public bool TryTake(out Outgoing outgoing)
    {
        lock (_lock)
        {
            ReleaseSent();
            outgoing = default;
            if (IsClosed || !_outbox.Reader.TryRead(out outgoing))
            {
                return false;
            }

            _unsentBytes -= outgoing.Cost;
            _sending = outgoing;
            return true;
        }
    }

    /// <summary>Discards all that waits for a closed editor, and releases its memory.</summary>
    public void Release()
    {
        lock (_lock)
        {
            ReleaseSent();
            while (_outbox.Reader.TryRead(out var unsent))
            {
                unsent.Shared?.Release();
            }

            memory?.Dispose();
        }
    }

    /// <summary>Adds to the bytes that wait to be stored; a negative number subtracts.</summary>
    public void CountUnstored(long bytes)
    {
        _unstoredBytes += bytes;
        if (_unstoredBytes <= DocumentLimits.Unstored)
        {
            Interlocked.Exchange(ref _readyForMore, null)?.SetResult();
        }
        else
        {
            _readyForMore ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    /// <summary>Ends the connection. The first cause counts. Safe from any thread.</summary>
    public void Close(CloseReason closing)
    {
        _ = _closed.TrySetResult(closing);
        _ = _outbox.Writer.TryComplete();
    }

    private static long RoundDown(long bytes) => bytes / Step * Step;

    private void ReleaseSent()
    {
        if (_sending is { } sent)
        {
            _sending = null;
            sent.Shared?.Release();
            _chargedBytes -= sent.OwnMemory;
            memory?.Resize(RoundDown(_chargedBytes));
        }
    }
}
