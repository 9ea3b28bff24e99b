using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Backups;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// Restores a site to a revision, from a full backup and increments. Most runs restore nothing, so it takes those
/// backups only then, from a node that applies the log once more.
/// </summary>
internal sealed class SiteBackups(SimulatedSite site, World world, string folder)
{
    /// <summary>How likely an increment ends at an entry.</summary>
    private const double IncrementChance = 0.005;

    private int _restores;

    /// <summary>The store of the last restore, with which the site's history begins; null before the first.</summary>
    public string? Restored { get; private set; }

    /// <summary>Makes <see cref="Restored"/>. All nodes must be down, and must be emptied afterwards.</summary>
    /// <param name="first">The entry at which the full backup is taken.</param>
    /// <param name="target">The entry whose revision is restored.</param>
    /// <returns>The last entry of the restored store. It has the revision of the target.</returns>
    public async Task<int> RestoreAsync(int first, int target)
    {
        var work = Directory.CreateDirectory(Path.Combine(folder, $"{++_restores}")).FullName;
        var node = site.Nodes[0];
        node.Empty();
        site.Log.Apply(node, first);
        var full = Path.Combine(work, "full");
        var last = await BackupFiles.FullAsync(node.Store, Path.Combine(work, "checkpoint"), full);
        List<BackupInput> files = [BackupInput.Of(full)];
        var revision = last.Revision;
        for (var index = first; last.Index < target; index++)
        {
            using var rows = node.Store.Read();
            revision = index == target ? rows.Position.Revision : revision;
            site.Log.Apply(node, Math.Min(index + 1, site.Log.MaxApplied));

            // An increment must be taken before the next entry drops its history.
            using var next = node.Store.Read();
            if (index == site.Log.MaxApplied || next.OldestRevision > last.Revision || world.Chance(IncrementChance))
            {
                last = BackupFiles.Header.At(rows.Position, rows.OldestRevision) with
                {
                    Kind = BackupHeader.Increment,
                    Since = last.Revision,
                    Files = default,
                };
                files.Add(await WriteIncrementAsync(last, rows));
            }
        }

        world.Note($"{site} is restored to revision {revision} from {files.Count} files that end at {last.Revision}");
        Restored = Path.Combine(work, "restored");
        return (int)BackupChain.OfFiles(files, new RestoreTarget(revision)).Assemble(Restored).Index;
    }

    private static async Task<BackupInput> WriteIncrementAsync(BackupHeader header, IRowReader rows)
    {
        using var file = new MemoryStream();
        using var writer = new BackupWriter(file);
        await BackupContent.WriteIncrementAsync(writer, header, rows, CancellationToken.None);
        var bytes = file.ToArray();
        return new BackupInput(
            $"since {header.Since}",
            bytes.Length,
            () => new MemoryStream(bytes),
            AgeIdentities.None
        );
    }
}
