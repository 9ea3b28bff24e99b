using System.Threading.Channels;
using RaftCluster.Node.Budgets;

namespace RaftCluster.Node.Documents;

/// <summary>What waits to be sent to an editor: a message, or the response to its sync step 1.</summary>
/// <param name="Message">The message; null for a response.</param>
/// <param name="Sync">The response.</param>
/// <param name="Shared">The memory of a message that several editors get; null if each editor counts it.</param>
internal readonly record struct Outgoing(byte[]? Message, SyncResponse? Sync = null, SharedMessage? Shared = null)
{
    public long Cost => DocumentLimits.CostOfMessage + (Message?.Length ?? Sync!.Cost);

    public long OwnMemory => Shared is null ? Cost : DocumentLimits.CostOfMessage;
}

/// <summary>One connection to a room. Its properties with setters are the room's, under the room's lock.</summary>
/// <param name="mayWrite">Whether its updates are taken.</param>
/// <param name="check">Tells why it would not be let in any more, or null.</param>
/// <param name="memory">Counts what waits to be sent to it; null for no budget.</param>
internal sealed class Editor(bool mayWrite, Func<Closing?>? check = null, Reservation? memory = null)
{
    /// <summary>Memory is reserved in whole steps, so an editor that keeps up never takes the budget's lock.</summary>
    private const int Step = 4 << 10;

    private readonly Lock _lock = new();
    private readonly Channel<Outgoing> _outbox = Channel.CreateUnbounded<Outgoing>(new() { SingleReader = true });
    private readonly TaskCompletionSource<Closing> _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The messages 102 that wait for its first answer, or for its whole state.</summary>
    private List<byte[]> _held = [];
    private Outgoing? _sending;
    private long _memory;
    private TaskCompletionSource? _relieved;
    private long _unsent;
    private long _unstored;

    public bool MayWrite => mayWrite;

    /// <summary>Whose share of the node's memory it uses.</summary>
    public string? Owner => memory?.Owner;

    public Task<Closing> Closed => _closed.Task;

    public bool IsClosed => _closed.Task.IsCompleted;

    /// <summary>Ends when there is room for its next message.</summary>
    public Task Relieved => Volatile.Read(ref _relieved)?.Task ?? Task.CompletedTask;

    /// <summary>Whether it has answered the room's first question, and so has sent its offline edits.</summary>
    public bool HasAnswered { get; set; }

    /// <summary>
    /// Whether it has sent a message, of which the first is sync step 1. A newer update must not reach it before the
    /// response: its removals would act on a state that lacks the older insertions.
    /// </summary>
    public bool IsListening { get; set; }

    /// <summary>Why an update of it did not fit; null if all did. Only its whole state is stored until then.</summary>
    public Closing? Overflow { get; set; }

    /// <summary>When it was last asked for its whole state.</summary>
    public TimeSpan AskedAt { get; set; }

    /// <summary>How many rows there were when it was asked for its whole state; 0 unless that answer is due.</summary>
    public int RowsToFold { get; set; }

    /// <summary>Whether it once answered with much less than the document.</summary>
    public bool IsUnfitToFold { get; set; }

    public int PresenceSize { get; set; }

    public int PresentClients { get; set; }

    /// <summary>Closes it if its token holds no longer.</summary>
    public void Check()
    {
        if (check?.Invoke() is { } closing)
        {
            Close(closing);
        }
    }

    public void Send(byte[] message) => Send(new Outgoing(message));

    public void Send(Outgoing outgoing)
    {
        lock (_lock)
        {
            if (IsClosed)
            {
                return;
            }

            if (_unsent > DocumentLimits.Unsent)
            {
                Close(Closing.Slow);
            }
            else if (memory?.TryResize((_memory + outgoing.OwnMemory) / Step * Step) == false)
            {
                Close(Closing.Busy);
            }
            else if (_outbox.Writer.TryWrite(outgoing))
            {
                _unsent += outgoing.Cost;
                _memory += outgoing.OwnMemory;
                outgoing.Shared?.Retain();
            }
        }
    }

    /// <summary>Keeps a message 102 that can't be answered yet.</summary>
    public void Hold(byte[] question)
    {
        if (_held.Sum(static held => held.Length + 16) > DocumentLimits.Unstored)
        {
            Close(Closing.ManyQuestions);
        }
        else
        {
            _held.Add(question);
        }
    }

    public List<byte[]> TakeHeldQuestions() => Interlocked.Exchange(ref _held, []);

    /// <summary>Waits until <see cref="TryTake"/> has something, or the editor is closed.</summary>
    public ValueTask<bool> WaitToSendAsync() => _outbox.Reader.WaitToReadAsync();

    /// <summary>Takes the next thing to send, once the last one is sent. A closed editor gets nothing more.</summary>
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

            _unsent -= outgoing.Cost;
            _sending = outgoing;
            return true;
        }
    }

    /// <summary>Drops all that waits for a closed editor, and gives its memory back.</summary>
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

    /// <summary>Counts bytes that wait to be stored, or with a negative number that wait no longer.</summary>
    public void CountUnstored(long bytes)
    {
        _unstored += bytes;
        if (_unstored <= DocumentLimits.Unstored)
        {
            Interlocked.Exchange(ref _relieved, null)?.SetResult();
        }
        else
        {
            _relieved ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    /// <summary>Ends the connection. The first cause counts. Safe from any thread.</summary>
    public void Close(Closing closing)
    {
        _ = _closed.TrySetResult(closing);
        _ = _outbox.Writer.TryComplete();
    }

    private void ReleaseSent()
    {
        if (_sending is { } sent)
        {
            _sending = null;
            sent.Shared?.Release();
            _memory -= sent.OwnMemory;
            memory?.Resize(_memory / Step * Step);
        }
    }
}
