using RaftCluster.Chaos.Documents;
using RaftCluster.Node.Features.Documents;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Simulation.Sites;

namespace RaftCluster.Tests.Simulation.Features;

/// <summary>
/// The editors of one document. They are those of the chaos harness, which check at each sync that they have all that
/// was saved or seen before. Regulars keep their copy between connections, and guests take theirs away.
/// </summary>
internal sealed class Editors : IDisposable
{
    private const int RegularCount = 3;
    private const int GuestCount = 2;

    private readonly LinkedSites _sites;
    private readonly World _world;
    private readonly ProcessTime _time;
    private readonly HttpMessageInvoker _network;
    private readonly PromisedEdits _promised = new();
    private readonly List<DocumentEditor> _regulars = [];
    private long _clients;

    public Editors(LinkedSites sites, World world)
    {
        (_sites, _world) = (sites, world);
        _time = new ProcessTime(world, TimeSpan.Zero);
        _network = new HttpMessageInvoker(new HttpLink(sites, sites, _time));
    }

    /// <summary>How many edits were reported as saved, or were seen by another editor.</summary>
    public int Saved => _promised.Count;

    /// <summary>How many rows of folds were stored.</summary>
    public int Folds { get; private set; }

    /// <summary>Creates the table. The editors then type whenever the clients are not quiet.</summary>
    public async Task StartAsync()
    {
        await _sites.InsistAsync(_sites.All[0], "PUT", "/v1/tables/notes", "{}");
        for (var number = 0; number < RegularCount; number++)
        {
            var regular = NewEditor(isRegular: true, isFaulty: number == 0);
            _regulars.Add(regular);
            _world.Start(() => EditAsync(regular));
        }

        for (var number = 0; number < GuestCount; number++)
        {
            _world.Start(() => _sites.RepeatAsync(3000, EditAsGuestAsync));
        }
    }

    /// <summary>Counts the folds in the revisions of an entry.</summary>
    public void NoteApplied(IRowReader rows, long revisionBefore)
    {
        using var changes = rows.Changes(new ChangePosition(revisionBefore + 1));
        while (changes.NextTransaction())
        {
            while (changes.NextChange())
            {
                Folds += changes.Key.Contains((byte)DocumentRow.FoldMark) && changes.ReadAfter() is not null ? 1 : 0;
            }
        }
    }

    /// <summary>
    /// Waits until the regulars have what a new editor gets. They stay connected meanwhile, so only the room's
    /// broadcasts bring them what they lack.
    /// </summary>
    public async Task ConvergeAsync()
    {
        await _world.UntilAsync(() =>
            _regulars.TrueForAll(regular => AreEqual(regular, _regulars[0])) ? null : "the editors differ"
        );
        await _world.UntilAsync(async () =>
        {
            var reader = NewEditor();
            return await VisitAsync(reader, keystrokes: 0) && _regulars.TrueForAll(regular => AreEqual(regular, reader))
                ? null
                : "a new editor does not get what the others have";
        });
    }

    public void Dispose() => _network.Dispose();

    private static bool AreEqual(DocumentEditor one, DocumentEditor other) =>
        one.State.Count == other.State.Count && !one.State.Except(other.State).Any();

    private DocumentEditor NewEditor(bool isRegular = false, bool isFaulty = false) =>
        new(
            ++_clients,
            _world.Random,
            broken => _world.Fail($"{broken.Subject} expects {broken.Expected}: {broken.Found}")
        )
        {
            IsFaulty = isFaulty,
            IsLate = !isRegular && _world.Chance(0.5),
            Keystroke = _world.Between(60, 400),
            KeepsReading = () => isRegular && _sites.IsQuiet,
            Time = _time,
            Network = _network,
        };

    /// <summary>Types offline and online in turn.</summary>
    private async Task EditAsync(DocumentEditor regular)
    {
        while (true)
        {
            await _world.DelayAsync(50, 1000);
            _ = regular.Type();
            await VisitAsync(regular, keystrokes: _sites.IsQuiet ? 0 : _world.Random.Next(100));
        }
    }

    private Task<bool> EditAsGuestAsync()
    {
        var guest = NewEditor();
        _ = guest.Type();
        return VisitAsync(guest, keystrokes: _world.Chance(0.5) ? 0 : _world.Random.Next(30));
    }

    private async Task<bool> VisitAsync(DocumentEditor editor, int keystrokes)
    {
        var node = _world.Pick(_sites.Nodes).Member.Url;
        var isSaved = await editor.VisitAsync(node, _promised, keystrokes, CancellationToken.None);
        _world.Record($"{isSaved} {editor.State.Count}");
        return isSaved;
    }
}
