using System.Runtime.InteropServices;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// A folder that a command is filling. Unless it is kept, it is removed when it is disposed, and also when a signal
/// ends the process: it may have the decrypted rows of an encrypted backup.
/// </summary>
internal sealed class UnfinishedFolder : IDisposable
{
    private const int MaxAttempts = 10;

    private readonly Lock _gate = new();
    private readonly string _path;
    private readonly bool _existed;
    private readonly PosixSignalRegistration[] _signals;
    private bool _isKept;

    /// <summary>Guards a folder.</summary>
    /// <param name="path">The folder.</param>
    /// <param name="existed">Whether it was there before the command, so that an empty one must stay.</param>
    public UnfinishedFolder(string path, bool existed)
    {
        _path = path;
        _existed = existed;
        // The handler does not cancel the signal, so the process ends after it, even if a download hangs.
        _signals = Array.ConvertAll(
            [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP, PosixSignal.SIGQUIT],
            signal => PosixSignalRegistration.Create(signal, _ => Remove())
        );
    }

    /// <summary>Marks the folder as complete, so that it is not removed.</summary>
    public void Keep()
    {
        lock (_gate)
        {
            _isKept = true;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        try
        {
            Remove();
        }
        finally
        {
            Array.ForEach(_signals, signal => signal.Dispose());
        }
    }

    private void Remove()
    {
        lock (_gate)
        {
            if (_isKept)
            {
                return;
            }

            for (var attempt = 1; Directory.Exists(_path); attempt++)
            {
                try
                {
                    Directory.Delete(_path, recursive: true);
                }
                catch (IOException) when (_existed && Directory.GetFileSystemEntries(_path).Length == 0)
                {
                    // A mount point can only be emptied.
                    return;
                }
                catch (IOException) when (attempt < MaxAttempts)
                {
                    // After a signal, the command's thread may still be adding files.
                }
            }

            if (_existed)
            {
                Directory.CreateDirectory(_path);
            }
        }
    }
}
