using System.Security.Cryptography;
using System.Text.RegularExpressions;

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

/// <summary>Lists the kinds of files in a data directory, and injects faults into them.</summary>
internal static partial class FileFaults
{
    public const string Root = ".";

    /// <summary>One path of each kind, which is its relative path without numbers.</summary>
    public static SortedDictionary<string, string> KindsIn(string data)
    {
        var kinds = new SortedDictionary<string, string>(StringComparer.Ordinal) { [Root] = data };

        // The last one of a kind is kept: the largest table file, and the newest of the others.
        var paths = Directory
            .GetFileSystemEntries(data, "*", SearchOption.AllDirectories)
            .OrderBy(path =>
                Path.GetExtension(path) == ".sst" && new FileInfo(path) is { Exists: true } file ? file.Length : 0
            )
            .ThenBy(path => path, StringComparer.Ordinal);
        foreach (var path in paths)
        {
            kinds[
                Number()
                    .Replace(Path.GetRelativePath(data, path), "N")
                    .Replace("store.N", "store", StringComparison.Ordinal)
            ] = path;
        }

        return kinds;
    }

    public static bool AppliesTo(this FileFault fault, string path) =>
        fault is FileFault.Missing or FileFault.Unreadable
        || (Directory.Exists(path) ? fault is FileFault.Empty or FileFault.OlderCopy : new FileInfo(path).Length > 0);

    /// <summary>Keeps the original as <c>saved</c>. <c>older</c> is an older copy of that kind, if any.</summary>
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

    [GeneratedRegex("[0-9][0-9a-f]*")]
    private static partial Regex Number();
}
