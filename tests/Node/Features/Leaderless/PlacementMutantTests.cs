#if CHAOS
using RaftCluster.StateMachine;
using Xunit.Sdk;
using static RaftCluster.StateMachine.PlacementMutants;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Each of these mutants fails an ordinary test. It runs alone: a mutant changes all nodes.</summary>
[CollectionDefinition(nameof(PlacementMutantTests), DisableParallelization = true)]
[Collection(nameof(PlacementMutantTests))]
public sealed class PlacementMutantTests
{
    private static readonly MoveSafetyTests _moves = new();

    private static readonly Dictionary<string, Func<Task>> _catchers = new()
    {
        [SwitchWithoutJoint] = _moves.A_new_holder_gets_the_writes_that_one_old_holder_alone_has,
        [FillFromOne] = _moves.A_new_holder_gets_the_writes_that_one_old_holder_alone_has,
        [SkipSilentSource] = _moves.A_new_holder_gets_the_writes_that_one_old_holder_alone_has,
        [IgnoreNewerStep] = _moves.Former_holders_that_restart_show_a_stale_node_no_old_row,
        [FenceInMemory] = _moves.Former_holders_that_restart_show_a_stale_node_no_old_row,
        [ReadOldOnly] = _moves.Former_holders_that_restart_show_a_stale_node_no_old_row,
        [StepBeforeSync] = _moves.An_answer_names_a_move_that_began_while_its_write_waited,
        [ShrinkWithoutFill] = _moves.The_holder_that_stays_when_n_falls_gets_what_a_majority_had,
        [StandInCountsStrictly] = _moves.A_write_that_is_not_sloppy_counts_no_stand_in,
        [DropUndelivered] = _moves.A_stray_goes_only_when_all_holders_have_it,
        [SweepIgnoresHintedRows] = _moves.A_stray_that_is_delivered_late_brings_no_deleted_row_back,
        [DiskByName] = new PlacedMoveTests().A_lost_disk_counts_for_nothing_until_it_is_filled,
        [OriginOutlivesPartition] = new StandInTests().A_node_that_has_handed_a_row_over_replaces_no_version_unread,
    };

    public static TheoryData<string> Mutants => [.. _catchers.Keys];

    [Theory]
    [MemberData(nameof(Mutants))]
    public async Task A_test_that_sound_nodes_pass_fails_with_the_mutant(string mutant)
    {
        await _catchers[mutant]();
        Mutant.Begin(mutant, Mutant.LocalClock);
        try
        {
            var failure = await Assert.ThrowsAnyAsync<XunitException>(_catchers[mutant]);

            // A wait that runs out says nothing about a promise.
            Assert.IsNotType<FailException>(failure);
            TestContext.Current.TestOutputHelper!.WriteLine($"{mutant}: {failure.Message}");
        }
        finally
        {
            Mutant.Begin(name: null, Mutant.LocalClock);
        }
    }
}
#endif
