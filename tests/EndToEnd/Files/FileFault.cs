using System.Security.Cryptography;

namespace RaftCluster.Tests.EndToEnd.Files;

internal enum FileFault
{
    Missing,
    Empty,
    Truncated,
    ZeroedTail,
    FlippedBit,

    /// <summary>A file gets its older content. A directory is exchanged for its older copy.</summary>
    OlderCopy,

    Unreadable,

    /// <summary>Another file with the same content takes its name.</summary>
    Replaced,
}

/// <summary>Injects faults into files and directories.</summary>
internal static class FileFaults
{
    /// <summary>Whether the fault changes anything. <c>older</c> is an older copy of that kind, if any.</summary>
    public static bool AppliesTo(this FileFault fault, string path, string? older) =>
        fault switch
        {
            FileFault.Missing or FileFault.Unreadable => true,
            FileFault.OlderCopy when older is null => false,
            _ when Directory.Exists(path) => fault is FileFault.Empty or FileFault.OlderCopy,
            _ when new FileInfo(path).Length == 0 => false,
            FileFault.OlderCopy => !File.ReadAllBytes(path).SequenceEqual(File.ReadAllBytes(older)),
            _ => true,
        };

    /// <summary>Keeps the original as <c>saved</c>.</summary>
    public static void Inject(this FileFault fault, string path, string? older, string saved)
    {
        if (Directory.Exists(path) || fault is FileFault.Missing or FileFault.Unreadable or FileFault.Replaced)
        {
            Directory.Move(path, saved);
            FillPlace(fault, path, fault == FileFault.Replaced ? saved : older);
            return;
        }

        using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        var bytes = new byte[file.Length];
        file.ReadExactly(bytes);
        File.WriteAllBytes(saved, bytes);

        // A segment ends in preallocated zeros, where a fault would change nothing.
        var offset = (bytes.AsSpan().LastIndexOfAnyExcept((byte)0) + 1) * 9 / 10;
        byte[] changed = fault switch
        {
            FileFault.Truncated => bytes[..offset],
            FileFault.ZeroedTail => [.. bytes[..offset], .. new byte[bytes.Length - offset]],
            FileFault.FlippedBit => [.. bytes[..offset], (byte)(bytes[offset] ^ 0x40), .. bytes[(offset + 1)..]],
            FileFault.OlderCopy when older is not null => File.ReadAllBytes(older),
            _ => [],
        };
        file.Position = 0;
        file.Write(changed);
        file.SetLength(changed.Length);
    }

    public static void Copy(string from, string to)
    {
        if (!Directory.Exists(from))
        {
            File.Copy(from, to);
            return;
        }

        Directory.CreateDirectory(to);
        foreach (var entry in Directory.GetFileSystemEntries(from))
        {
            Copy(entry, Path.Combine(to, Path.GetFileName(entry)));
        }
    }

    public static void Delete(string path)
    {
        if (Directory.Exists(path))
        {
            Directory.Delete(path, recursive: true);
        }
        else
        {
            File.Delete(path);
        }
    }

    /// <summary>The name and the hash of each file in a directory.</summary>
    public static string[] ContentOf(string directory) =>
        [
            .. Directory
                .GetFiles(directory, "*", SearchOption.AllDirectories)
                .Select(file =>
                    $"{Path.GetRelativePath(directory, file)} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"
                )
                .Order(StringComparer.Ordinal),
        ];

    private static void FillPlace(FileFault fault, string path, string? source)
    {
        if (fault == FileFault.Unreadable)
        {
            // Permissions do not stop root, but a link to itself does.
            File.CreateSymbolicLink(path, path);
        }
        else if (fault == FileFault.Empty)
        {
            Directory.CreateDirectory(path);
        }
        else if (fault != FileFault.Missing && source is not null)
        {
            Copy(source, path);
        }
    }
}
