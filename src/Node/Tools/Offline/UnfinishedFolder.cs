using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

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

            for (var attempt = 1; !IsRemoved(); attempt++)
            {
                try
                {
                    RemoveOnce();
                }
                catch (IOException) when (attempt < MaxAttempts)
                {
                    // After a signal, the command's thread may still be adding files.
                }
            }
        }
    }

    private bool IsRemoved() => !Directory.Exists(_path) || (_existed && DataFolder.ContentOf(_path).Length == 0);

    private void RemoveOnce()
    {
        if (!_existed)
        {
            DirectoryEntries.DeleteTree(_path);
            return;
        }

        // It may be a mount point, so it is only emptied.
        foreach (var entry in DataFolder.ContentOf(_path))
        {
            if (entry is DirectoryInfo folder)
            {
                DirectoryEntries.DeleteTree(folder.FullName);
            }
            else
            {
                DirectoryEntries.Delete(entry.FullName);
            }
        }
    }
}
