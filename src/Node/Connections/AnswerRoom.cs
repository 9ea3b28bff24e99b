using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Connections;

/// <summary>
/// The memory for long answers that their clients have not taken yet. The server buffers each answer whole, however
/// many streams a client opens without reading them.
/// </summary>
/// <param name="most">How many bytes there are. The answer that fills the room may exceed it.</param>
internal sealed class AnswerRoom(long most)
{
    /// <summary>An answer up to this length takes no room: its stream takes about as much.</summary>
    public const int Tiny = 8 << 10;

    /// <summary>
    /// An answer up to this length may exceed the room by a half, so that it goes on beside long ones.
    /// </summary>
    public const int Short = 64 << 10;

    private TaskCompletionSource? _freed;
    private long _taken;

    /// <summary>Makes the room of a node.</summary>
    public AnswerRoom()
        : this(BodyRoom.OfNode)
    {
    }

    /// <summary>Whether long answers must wait, or be refused.</summary>
    public bool IsFull => Interlocked.Read(ref _taken) >= most;

    /// <summary>Whether an answer of a length may be written now.</summary>
    public bool Has(long length) => Has(length, Interlocked.Read(ref _taken));

    /// <summary>How many bytes there are.</summary>
    public long Most => most;

    /// <summary>How long a client may keep room that others lack, without the time for its answer's length.</summary>
    public TimeSpan LongestStall { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>How many of them are not taken; below zero while it is exceeded.</summary>
    public long Free => most - Interlocked.Read(ref _taken);

    /// <summary>Takes room for an answer that is still being made; false when there is not enough.</summary>
    /// <param name="bytes">How much.</param>
    /// <param name="spared">How much must stay free for others.</param>
    public bool TryTake(long bytes, long spared = 0)
    {
        if (Interlocked.Add(ref _taken, bytes) <= most - spared)
        {
            MemoryReturn.WhenNearLimit(bytes);
            return true;
        }

        Return(bytes);
        return false;
    }

    /// <summary>Takes bytes if an answer of a length may be written now, even if they exceed the room.</summary>
    public bool TryEnter(long length, long bytes)
    {
        // The row was read already, also if it now gets no room.
        MemoryReturn.WhenNearLimit(bytes);
        if (Has(length, Interlocked.Add(ref _taken, bytes) - bytes))
        {
            return true;
        }

        Return(bytes);
        return false;
    }

    /// <summary>Counts bytes that are in memory already, even if they exceed the room.</summary>
    public void Take(long bytes) => Interlocked.Add(ref _taken, bytes);

    /// <summary>Takes room for the answer to a request, until that request ends.</summary>
    /// <remarks>
    /// The request must await a flush first: in HTTP/2 the server ends it while it still buffers the answer.
    /// </remarks>
    public void Take(HttpContext http, long bytes)
    {
        MemoryReturn.WhenNearLimit(bytes);

        // One very long answer must not keep all others out.
        bytes = Math.Min(bytes, most / 4);
        Take(bytes);
        http.Response.RegisterForDispose(new Share(this, bytes));
    }

    /// <summary>Waits until there is room, for an answer that can't be refused because its write is done.</summary>
    public ValueTask WaitAsync(CancellationToken stop) => WaitAsync(static () => true, stop);

    /// <summary>Waits until there is room, and a condition holds that is checked whenever room comes back.</summary>
    public async ValueTask WaitAsync(Func<bool> isEnough, CancellationToken stop)
    {
        while (IsFull || !isEnough())
        {
            var made = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var freed = Interlocked.CompareExchange(ref _freed, made, null) ?? made;
            if (IsFull || !isEnough())
            {
                await freed.Task.WaitAsync(stop);
            }
        }
    }

    /// <summary>Gives room back.</summary>
    public void Return(long bytes)
    {
        if (Interlocked.Add(ref _taken, -bytes) < most)
        {
            Interlocked.Exchange(ref _freed, null)?.SetResult();
        }
    }

    private bool Has(long length, long taken) => length <= Tiny || taken < (length <= Short ? most + (most / 2) : most);

    private sealed class Share(AnswerRoom room, long bytes) : IDisposable
    {
        public void Dispose() => room.Return(bytes);
    }
}
