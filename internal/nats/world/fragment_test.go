package world

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/leader"
)

func TestLargePacketsTravelInFragments(t *testing.T) {
	const limit = 1000
	whole := appendAnswer(nil, 1, &leader.Answer{Plan: string(bytes.Repeat([]byte("plan "), 700))}, limit)
	var f reassembler
	var got []byte
	for _, piece := range splitIntoFragments(whole, limit) {
		if _, err := readPacket(piece, readAnswer); err == nil || len(piece) > limit || got != nil {
			t.Fatalf("a fragment of %d bytes, which an older agent reads with error %v", len(piece), err)
		}
		got = f.join(piece, time.Now())
	}
	if !bytes.Equal(got, whole) {
		t.Errorf("%d of %d bytes arrived", len(got), len(whole))
	}
	for _, piece := range slices.Delete(splitIntoFragments(whole, limit), 1, 2) {
		if f.join(piece, time.Now()) != nil {
			t.Error("a packet with a gap arrived")
		}
	}
}

func TestPartsThatFitNeedNoFragments(t *testing.T) {
	var p packet
	for _, size := range []int{300, 300, 900, 50} {
		p.parts = append(p.parts, func(b []byte) []byte { return append(b, make([]byte, size)...) })
	}
	var sizes []int
	p.split(nil, 1000, func(b []byte) { sizes = append(sizes, len(b)) })
	if !slices.Equal(sizes, []int{600, 950}) {
		t.Errorf("messages of %v bytes", sizes)
	}
}

func TestAWakeUpMayOvertakeItsAnswer(t *testing.T) {
	woken := false
	w := &World{pending: map[uint64]*pendingRequest{1: {done: func(*leader.Answer, error) {}, work: func() { woken = true }}}}
	w.dispatchAnswer(1, nil)
	if !woken {
		t.Error("the wake-up was dropped")
	}
}
