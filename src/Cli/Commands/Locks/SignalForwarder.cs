using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

/// <summary>
/// Forwards raftctl's signals to the command that it runs under a lock. Signals that arrive before the command starts
/// are forwarded once it does.
/// </summary>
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
        // The relay publishes the signals that raftctl already handles, such as SIGINT and SIGTERM.
        _relay.Received += On;
        // SIGQUIT, SIGUSR1, SIGUSR2 and SIGALRM are caught here. By default they would kill raftctl, and leave the
        // command running with a lock that expires.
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
        // After the command has exited, its process id may belong to another process.
        if (_exited is not { IsCompleted: false } || OperatingSystem.IsWindows())
        {
            return;
        }

        Last = Posix.NumberOf(signal);
        // In the foreground, the terminal has already sent Ctrl-C or Ctrl-\ to the command, which must not get it
        // twice.
        if (signal is PosixSignal.SIGINT or PosixSignal.SIGQUIT && Posix.IsForeground())
        {
            return;
        }

        // A signal to stop goes to the command and all its descendants. Any other goes only to the command, which
        // decides what it means.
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
