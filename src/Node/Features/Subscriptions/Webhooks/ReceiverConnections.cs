using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>
/// A sender with its one socket, and their reservations in the node's budgets. <c>Memory</c> is null for a pool's first
/// connection, which reserves only its socket.
/// </summary>
internal sealed record ReceiverConnection(WebhookSender Sender, Reservation Socket, Reservation? Memory) : IDisposable
{
    public void Dispose()
    {
        Sender.Dispose();
        Socket.Dispose();
        Memory?.Dispose();
    }
}

/// <summary>
/// The connection pool of one push (a subscription's webhook). It queues for its first socket. It gets further ones
/// only while enough are left for other pushes' first sockets, so receivers that hang can't starve one that responds.
/// One task rents connections, and any task may return them.
/// </summary>
internal sealed class ReceiverConnections(string name, int maximum, NodeBudgets budgets, Func<WebhookSender> newSender)
{
    /// <summary>About how much memory a connection takes with TLS.</summary>
    private const int ConnectionBytes = 48 << 10;

    /// <summary>
    /// The connections of all pushes reserve their memory under this one owner. An owner gets at most half of a budget,
    /// so they leave the other half to events.
    /// </summary>
    private const string MemoryOwner = "/connections";

    /// <summary>How often it checks for sockets that other pushes have released.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Stack<ReceiverConnection> _idle = new();
    private readonly Signal _returned = new();
    private int _count;

    /// <summary>
    /// Whether a further socket may be taken: no push waits for its first, and one is left for each possible
    /// subscription, or else half of all sockets.
    /// </summary>
    private bool HasSpareSockets =>
        !Sockets.HasWaiters
        && Sockets.Available > Math.Min(SubscriptionManager.MaxSubscriptions, (Sockets.Used + Sockets.Available) / 2);

    private MemoryBudget Sockets => budgets.WebhookSockets;

    /// <summary>Waits for a connection that no request uses.</summary>
    public async ValueTask<ReceiverConnection> RentAsync(CancellationToken cancellation)
    {
        while (true)
        {
            // Get the signal before the check, so that a connection that is returned in between is not missed.
            var returned = _returned.Next;
            lock (_gate)
            {
                if (_idle.TryPop(out var idle))
                {
                    return idle;
                }

                if (_count == 0)
                {
                    break;
                }

                if (TryOpenAnother() is { } another)
                {
                    return another;
                }
            }

            await returned
                .WaitAsync(_pollInterval, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
        }

        // The pool has no connection, so wait in the node's queue for a first socket.
        var socket = await Sockets.ReserveAsync(1, name, cancellation);
        lock (_gate)
        {
            _count++;
            return new ReceiverConnection(newSender(), socket, Memory: null);
        }
    }

    /// <summary>Takes a connection back. It stays open if it works and no other push needs its socket.</summary>
    public void Return(ReceiverConnection connection, bool works)
    {
        lock (_gate)
        {
            if (works && !Sockets.HasWaiters)
            {
                _idle.Push(connection);
            }
            else
            {
                Close(connection);
            }
        }

        _returned.Raise();
    }

    public void CloseIdle()
    {
        lock (_gate)
        {
            while (_idle.TryPop(out var idle))
            {
                Close(idle);
            }
        }
    }

    private ReceiverConnection? TryOpenAnother()
    {
        if (_count >= maximum || !HasSpareSockets || Sockets.TryReserve(1, name) is not { } socket)
        {
            return null;
        }

        if (budgets.SubscriptionWindows.TryReserve(ConnectionBytes, MemoryOwner) is not { } memory)
        {
            socket.Dispose();
            return null;
        }

        _count++;
        return new ReceiverConnection(newSender(), socket, memory);
    }

    private void Close(ReceiverConnection connection)
    {
        _count--;
        connection.Dispose();
    }
}
