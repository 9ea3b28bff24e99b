using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

/// <summary>Forwards signals to a command. Signals that arrive before it starts are forwarded once it does.</summary>
internal sealed class SignalForwarder : IDisposable
{
    private readonly SignalRelay _relay;
    private readonly Lock _lock = new();
    private readonly List<PosixSignal> _early = [];
    private readonly PosixSignalRegistration[] _registrations;
    private HeldProcesses? _processes;
    private Task? _exited;

    internal SignalForwarder(SignalRelay relay)
    {
        _relay = relay;
        _relay.Received += On;
        // By default these would kill raftctl, and leave the command running with a lock that expires.
        _registrations =
        [
            .. Posix.SignalsOfPrograms.Select(signal =>
                PosixSignalRegistration.Create(
                    signal,
                    caught =>
                    {
                        caught.Cancel = true;
                        On(caught.Signal);
                    }
                )
            ),
        ];
    }

    /// <summary>The number of the last signal that was forwarded; 0 for none.</summary>
    internal int Last { get; private set; }

    /// <summary>Starts forwarding, once the command is running.</summary>
    /// <param name="processes">The command and its children.</param>
    /// <param name="exited">Completes when the command exits, after which its process id may be reused.</param>
    internal void ForwardTo(HeldProcesses processes, Task exited)
    {
        lock (_lock)
        {
            _processes = processes;
            _exited = exited;
            _early.ForEach(Forward);
        }
    }

    public void Dispose()
    {
        _relay.Received -= On;
        foreach (var registration in _registrations)
        {
            registration.Dispose();
        }
    }

    private void On(PosixSignal signal)
    {
        lock (_lock)
        {
            if (_exited is null)
            {
                _early.Add(signal);
            }
            else
            {
                Forward(signal);
            }
        }
    }

    private void Forward(PosixSignal signal)
    {
        if (_exited is not { IsCompleted: false } || OperatingSystem.IsWindows())
        {
            return;
        }

        Last = Posix.NumberOf(signal);
        // The terminal has already sent these signals to the command.
        if (signal is PosixSignal.SIGINT or PosixSignal.SIGQUIT && Posix.IsForeground())
        {
            return;
        }

        if (signal is PosixSignal.SIGINT or PosixSignal.SIGQUIT or PosixSignal.SIGTERM)
        {
            _processes!.Signal(Last);
        }
        else
        {
            _processes!.SignalCommand(Last);
        }
    }
}
