using System.Runtime.InteropServices;

namespace RaftCluster.Node.Host;

/// <summary>
/// Handles the signals that stop the process. The first requests a graceful stop, and a second one cuts it short.
/// </summary>
internal sealed class StopSignal : IDisposable
{
    private readonly TaskCompletionSource _requested = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // These are never disposed, because a handler may still run after its registration is.
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _hurry = new();
    private readonly PosixSignalRegistration[] _signals;

    /// <summary>Registers the signal handlers.</summary>
    public StopSignal() =>
        _signals = [
            .. new[] { PosixSignal.SIGTERM, PosixSignal.SIGINT, PosixSignal.SIGQUIT }.Select(signal =>
                PosixSignalRegistration.Create(signal, OnSignal)
            ),
        ];

    public Task Requested => _requested.Task;

    public CancellationToken Token => _stopping.Token;

    /// <summary>Cancelled by a signal that arrives after a stop was requested.</summary>
    public CancellationToken Hurry => _hurry.Token;

    /// <summary>Requests a stop. Calling it again has no effect.</summary>
    public void Request()
    {
        _ = _stopping.CancelAsync();
        _requested.TrySetResult();
    }

    public void Dispose()
    {
        foreach (var signal in _signals)
        {
            signal.Dispose();
        }
    }

    private void OnSignal(PosixSignalContext context)
    {
        // The runtime would end the process otherwise.
        context.Cancel = true;
        if (Requested.IsCompleted)
        {
            _hurry.Cancel();
        }

        Request();
    }
}
