using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

/// <summary>
/// Handles SIGINT, SIGTERM and SIGHUP. The first signal requests a graceful stop, and the second an immediate one.
/// </summary>
internal sealed class Signals : IDisposable
{
    // These are never disposed, because a handler may still run after its registration is.
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _hurry = new();
    private readonly PosixSignalRegistration[] _registrations;

    internal Signals() =>
        _registrations = [
            PosixSignalRegistration.Create(PosixSignal.SIGINT, On),
            PosixSignalRegistration.Create(PosixSignal.SIGTERM, On),
            PosixSignalRegistration.Create(PosixSignal.SIGHUP, On),
        ];

    /// <summary>Cancelled by the first signal.</summary>
    internal CancellationToken Stop => _stop.Token;

    /// <summary>Cancelled by the second signal.</summary>
    internal CancellationToken Hurry => _hurry.Token;

    internal SignalRelay Relay { get; } = new();

    public void Dispose()
    {
        foreach (var registration in _registrations)
        {
            registration.Dispose();
        }
    }

    private void On(PosixSignalContext signal)
    {
        // Suppress the signal's default action, which would end the process at once.
        signal.Cancel = true;

        // Cancel before publishing. Then a listener that first subscribes to the relay and then checks the token sees
        // each signal in at least one of them.
        (_stop.IsCancellationRequested ? _hurry : _stop).Cancel();
        Relay.Publish(signal.Signal);
    }
}

internal sealed class SignalRelay
{
    internal event Action<PosixSignal>? Received;

    internal void Publish(PosixSignal signal) => Received?.Invoke(signal);
}
